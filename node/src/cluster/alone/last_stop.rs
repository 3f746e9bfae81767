//! A standby notes on its disk that it asks to stop, because the link may break before it learns the answer.

use std::{fs, io, path::Path};

use tandem_cluster::alone::LastStop;

use crate::recording_folder::{create, if_present, sync_parent};

const FILE_NAME: &str = "stop-asked";

fn write(data_dir: &Path, stop: LastStop) -> io::Result<()> {
    let file = data_dir.join(FILE_NAME);
    let has_changed = match stop {
        LastStop::Asked => create(&file).map(|_| true)?,
        LastStop::Over => if_present(fs::remove_file(&file))?.is_some(),
    };
    if has_changed { sync_parent(&file) } else { Ok(()) }
}

pub(super) fn read(data_dir: &Path) -> io::Result<LastStop> {
    Ok(if fs::exists(data_dir.join(FILE_NAME))? { LastStop::Asked } else { LastStop::Over })
}

pub(crate) async fn note(data_dir: &Path, stop: LastStop) -> io::Result<()> {
    let data_dir = data_dir.to_owned();
    tokio::task::spawn_blocking(move || write(&data_dir, stop)).await?
}
