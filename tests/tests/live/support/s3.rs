//! A real S3 server, SeaweedFS, with a bucket that keeps old versions. The nodes reach it through a gateway that fails on
//! command.

use std::{
    fs::{self, File},
    net::SocketAddr,
    path::PathBuf,
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use tokio::{
    io::{self, AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::watch,
    task::JoinSet,
};

use super::{Lab, Spawned, installed, until};

const SECRET: &str = "Qm9vdHN0cmFw/secret+of-the-test";
const FULL: &[u8] =
    b"HTTP/1.1 507 Insufficient Storage\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";

/// How the gateway treats the nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mood {
    Well,
    /// It closes every connection.
    Away,
    /// It holds back each write of a recording's note. The audio before it arrives.
    Slow,
    /// It refuses each write.
    Full,
}

pub(crate) struct S3 {
    _server: Spawned,
    _gateway: JoinSet<()>,
    direct: SocketAddr,
    endpoint: String,
    secret_file: PathBuf,
    mood: watch::Sender<Mood>,
    held_back: Arc<AtomicUsize>,
}

impl S3 {
    pub(crate) async fn start(lab: &Lab) -> Self {
        let dir = lab.file("s3");
        fs::create_dir(&dir).unwrap();
        // The test itself looks without a key. A request with a wrong key is refused all the same.
        let identities = serde_json::json!({"identities": [
            {"name": "anonymous", "actions": ["Admin", "Read", "Write", "List"]},
            {"name": "tandem", "actions": ["Admin", "Read", "Write", "List"],
             "credentials": [{"accessKey": "tandem", "secretKey": SECRET}]},
        ]});
        fs::write(dir.join("s3.json"), identities.to_string()).unwrap();
        let secret_file = lab.file("s3.secret");
        fs::write(&secret_file, format!("{SECRET}\n")).unwrap();
        // It names sockets in the temporary folder by their ports, so each cluster's block has its own.
        let first = 12_000 + 8 * u16::from(lab.cluster.plan().sites[0].address.octets()[1]);
        let direct = lab.address(8, 1, first);
        let server = Command::new(installed("seaweedfs/bin/weed"))
            .args(["server", "-s3", "-s3.config=s3.json", "-dir=.", "-s3.port.iceberg=0"])
            .args(["-master.telemetry=false", "-master.volumeSizeLimitMB=64", "-volume.max=40"])
            .args(["-volume.minFreeSpace=100MiB", "-master.electionTimeout=1s"])
            .arg(format!("-ip={}", direct.ip()))
            .args(
                ["s3", "master", "volume", "filer"]
                    .iter()
                    .zip(first..)
                    .map(|(part, port)| format!("-{part}.port={port}")),
            )
            .current_dir(&dir)
            .stdout(File::create(dir.join("out.log")).unwrap())
            .stderr(File::create(dir.join("error.log")).unwrap())
            .spawn();
        let listener = TcpListener::bind(lab.address(8, 2, first)).await.unwrap();
        let (mood, held_back) = (watch::Sender::new(Mood::Well), Arc::<AtomicUsize>::default());
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        let mut gateway = JoinSet::new();
        gateway.spawn(accept(listener, direct, mood.subscribe(), Arc::clone(&held_back)));
        let _server = Spawned(server.unwrap());
        let s3 =
            Self { _server, _gateway: gateway, direct, endpoint, secret_file, mood, held_back };
        let versioning =
            "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
        until("the bucket is made", async || s3.ask("PUT", "", "")).await;
        until("it takes objects", async || s3.ask("PUT", "/ready", &"x".repeat(9_000))).await;
        s3.ask("PUT", "?versioning", versioning).unwrap();
        s3
    }

    fn ask(&self, method: &str, rest: &str, body: &str) -> Option<String> {
        let url = format!("http://{}/calls{rest}", self.direct);
        let mut curl = Command::new("curl");
        curl.args([
            "--silent",
            "--fail",
            "--noproxy",
            "*",
            "--max-time",
            "20",
            "--request",
            method,
            &url,
        ]);
        if !body.is_empty() {
            curl.args(["--header", "content-type: application/xml", "--data-binary", body]);
        }
        let output = curl.output().unwrap();
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// The options that name the bucket, as words that spaces part.
    pub(crate) fn options(&self) -> String {
        let (endpoint, secret) = (&self.endpoint, self.secret_file.display());
        format!(
            "--endpoint {endpoint} --bucket calls --prefix center --key-id tandem --secret-file {secret}"
        )
    }

    pub(crate) fn set(&self, mood: Mood) {
        self.mood.send_replace(mood);
    }

    /// The writes that [`Mood::Slow`] has held back so far.
    pub(crate) fn held_back(&self) -> usize {
        self.held_back.load(Ordering::Relaxed)
    }

    /// The key and the size of every version below a folder of the prefix.
    pub(crate) fn versions(&self, folder: &str) -> Vec<(String, u64)> {
        let list = self.ask("GET", &format!("?versions&prefix=center/{folder}"), "").unwrap();
        assert!(list.contains("<IsTruncated>false"), "{list}");
        let text = |row: &str, name: &str| {
            let (_, rest) = row.split_once(&format!("<{name}>"))?;
            Some(rest.split_once('<')?.0.to_owned())
        };
        let rows = list.split("<Version>").skip(1);
        let versions = rows.map(|row| {
            (text(row, "Key").unwrap(), text(row, "Size").map_or(0, |it| it.parse().unwrap()))
        });
        versions.filter(|(key, _)| !key.ends_with('/')).collect()
    }

    /// The same for the objects of one recording.
    pub(crate) fn versions_of(&self, contact: &str) -> Vec<(String, u64)> {
        let ordinal: u64 = contact.rsplit('_').next().unwrap().parse().unwrap();
        self.versions(&format!("calls/{:015}/{:05}.", ordinal / 100_000, ordinal % 100_000))
    }
}

async fn accept(
    listener: TcpListener,
    to: SocketAddr,
    mood: watch::Receiver<Mood>,
    held_back: Arc<AtomicUsize>,
) {
    let mut connections = JoinSet::new();
    while let Ok((node, _)) = listener.accept().await {
        let (mut mood, held_back) = (mood.clone(), Arc::clone(&held_back));
        connections.spawn(async move {
            let passing = pass(node, to, mood.clone(), held_back);
            // A node that is killed breaks its connections off.
            tokio::select! {
                _ = passing => {}
                _ = mood.wait_for(|mood| *mood == Mood::Away) => {}
            }
        });
    }
}

/// A node sends its next request only after the answer, so each begins a read.
async fn pass(
    mut node: TcpStream,
    to: SocketAddr,
    mut mood: watch::Receiver<Mood>,
    held_back: Arc<AtomicUsize>,
) -> io::Result<()> {
    let (mut server, mut bytes) = (TcpStream::connect(to).await?, vec![0; 64 * 1024]);
    server.set_nodelay(true).and(node.set_nodelay(true))?;
    let mut answer = vec![0; 64 * 1024];
    loop {
        tokio::select! {
            read = node.read(&mut bytes) => {
                let request = &bytes[..read?];
                let (is_write, present) = (request.starts_with(b"PUT /"), *mood.borrow());
                if request.is_empty() || present == Mood::Away {
                    return Ok(());
                }
                if is_write && present == Mood::Full {
                    node.write_all(FULL).await?;
                    return io::copy(&mut node, &mut io::sink()).await.map(drop);
                }
                if is_write && present == Mood::Slow && request.windows(6).take(200).any(|some| some == b".note?") {
                    held_back.fetch_add(1, Ordering::Relaxed);
                    mood.wait_for(|mood| *mood != Mood::Slow).await.map_err(io::Error::other)?;
                }
                server.write_all(request).await?;
            }
            read = server.read(&mut answer) => match read? {
                0 => return Ok(()),
                length => node.write_all(&answer[..length]).await?,
            },
        }
    }
}
