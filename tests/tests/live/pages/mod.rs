//! The pages about operating, followed as they stand: every command that they name, on hosts as they describe them.

mod center;
mod packages;
mod page;
mod terminal;

use std::{fs, thread};

use center::{Center, DESK};
use page::{NotHere, Page};
use tandem_lab::host::enter_namespace;
use tandem_phone::{
    AnswerPolicy, CallPlan, CallerConfig, PhoneConfig, Server, World, WorldOptions,
};

use crate::support::PATIENCE_MS;

const STARTING: &str = "starting-a-cluster.md";
const NOT_BUILT_HERE: &[NotHere] =
    &[("cargo xtask package", "the desk has them from the start, made by that command")];
/// The title in [`STARTING`] up to which it needs no phone.
const PHONE: &str = "7. The agent's phone";
const CALL: &str = "8. The first call";

/// Three hosts as the first page leaves them, with its queue and agent.
fn founded() -> Center {
    let mut center = Center::new();
    Page::open(STARTING, NOT_BUILT_HERE).follow_until(PHONE, &mut center);
    center
}

// Goal: three hosts with nothing of ours become a cluster; Amy's phone registers there as the page says, and gets a
// call that the carrier brings.
#[test]
fn starting_a_cluster() {
    let mut center = Center::new();
    let mut page = Page::open(STARTING, NOT_BUILT_HERE);
    page.follow_until(PHONE, &mut center);
    let street = center.street();
    // A thread of its own: it does not come back from there.
    let first_call = move || {
        enter_namespace(&street).unwrap();
        let runtime = tokio::runtime::Runtime::new().unwrap();
        runtime.block_on(call_amy(page, &mut center));
    };
    thread::spawn(first_call).join().unwrap();
}

/// Follows the rest of the page while somebody calls.
async fn call_amy(mut page: Page, center: &mut Center) {
    let world = World::start(WorldOptions::default()).await.unwrap();
    let password = fs::read_to_string(center.path(DESK, "/root/amy.password")).unwrap();
    let node = || vec![Server::udp("192.0.2.10:5060".parse().unwrap())];
    let phone = PhoneConfig::new("amy", "amy", center::PHONE.parse().unwrap())
        .registering(password.trim(), node())
        .with_policy(AnswerPolicy::answer_after(100));
    let phone = world.phone(phone).await.unwrap();
    phone.wait_registered(PATIENCE_MS).await.unwrap();
    tokio::task::block_in_place(|| page.follow_until(CALL, center));

    let carrier = CallerConfig::new("carrier", center::CARRIER.parse().unwrap(), node());
    let carrier = world.caller(carrier).await.unwrap();
    let call = carrier.call(CallPlan::to("8000").from("+441632960001")).await.unwrap();
    let desk = phone.wait_call(PATIENCE_MS).await.unwrap();
    call.wait_hears_more(desk.sender_tag(), 50, PATIENCE_MS).await.unwrap();
    tokio::task::block_in_place(|| page.follow_to_the_end(center));
    call.hang_up().await.unwrap();
    desk.wait_ended(PATIENCE_MS).await.unwrap();
    world.stop(5_000).await.unwrap();
}

// Goal: a backup of a running cluster is brought to another place, and begins a new cluster when all have to stop:
// with everything from before it, and nothing of what came after.
#[test]
fn back_up_and_restore() {
    let mut center = founded();
    let mut page = Page::open("backup-and-restore.md", &[]);
    page.follow_until("Restore", &mut center);
    center.enter_well(DESK, "tandem queue put after");
    page.follow_to_the_end(&mut center);
    let queues = center.enter_well(DESK, "tandem queue list");
    assert!(queues.contains("sales") && !queues.contains("after"), "{queues}");
}

// Goal: with two of three hosts lost for good, the third goes on with what it has, and others come in.
#[test]
fn lost_majority() {
    let mut center = founded();
    for host in ["par-1", "ber-1"] {
        center.power_off(host);
    }
    Page::open("lost-majority.md", &[]).follow_to_the_end(&mut center);
    let queues = center.enter_well(DESK, "tandem queue list");
    assert!(queues.contains("sales"), "{queues}");
}

// Goal: a machine whose disk was lost is refused under its old number; the page brings it back under a new one.
#[test]
fn replace_a_node() {
    let mut center = founded();
    center.power_off("ber-1");
    fs::remove_dir_all(center.path("ber-1", "/var/lib/tandem")).unwrap();
    center.enter_well("ber-1", "systemctl start tandem-node");
    center.enter_until(
        "ber-1",
        "journalctl -u tandem-node -n 5",
        "must come back under a new number",
    );
    Page::open("replace-a-node.md", &[]).follow_to_the_end(&mut center);
}

// Goal: certificates are renewed and revoked, the authority and the cluster key are replaced, and the cluster stays whole.
#[test]
fn certificates() {
    let mut center = founded();
    Page::open("certificates.md", &[]).follow_to_the_end(&mut center);
    Page::open("cluster-key.md", &[]).follow_to_the_end(&mut center);
}

// Goal: a fourth host in another city becomes a part of the cluster, by two pages.
#[test]
fn add_a_site() {
    let mut center = founded();
    let mut page = Page::open("add-a-site.md", &[]);
    page.follow_until("4. Join", &mut center);
    let mut starting = Page::open(STARTING, NOT_BUILT_HERE);
    for section in ["3. Each host: packages, keys and settings", "4. Start"] {
        starting.follow_only(section, "mad-1", &mut center);
    }
    page.follow_to_the_end(&mut center);
}

/// The same with newer packages at the desk, where the page about upgrades looks for them.
fn before_an_upgrade() -> Center {
    let center = founded();
    packages::make("0.1.0-2", &center.path(DESK, "/root/new"));
    center
}

// Goal: a host gets new packages, and node and relay are restarted in each way; the cluster is whole again afterwards.
#[test]
fn upgrade() {
    Page::open("upgrade.md", &[]).follow_to_the_end(&mut before_an_upgrade());
}

// Goal: what a host has of an installation by hand does not hide the packages, and what its administrator wrote stays;
// an upgrade starts nothing that was stopped, and stops nothing for a program that refuses the settings.
#[test]
fn packages_mind_what_is_there() {
    let mut center = before_an_upgrade();
    center.enter_well(DESK, "scp new/*.deb root@lon-1:");
    let mut on_host = |line: &str| center.enter_well("lon-1", line);
    on_host("printf '#!/bin/sh\\nexit 1\\n' > old; chmod +x old; cd /etc/systemd/system");
    on_host("for name in tandem tandem-relay; do cp ~/old /usr/local/bin/$name; done");
    for unit in ["tandem-node.service", "tandem-relay.service"] {
        on_host(&format!(
            "sed s,/usr/bin/,/usr/local/bin/, /usr/lib/systemd/system/{unit} > {unit}"
        ));
    }
    on_host("echo '# mine' >> tandem-relay.service; mkdir a.wants");
    on_host("ln -s $PWD/tandem-node.service a.wants/; cp /run/tandem-node.pid ~/before");
    on_host("cp /etc/tandem/node.toml ~/good; echo 'wrong = 1' >> /etc/tandem/node.toml");
    on_host("systemctl stop tandem-relay");

    let refused = on_host("! apt-get install -y ~/*.deb");
    assert!(refused.contains("tandem-relay.service was not running"), "{refused}");
    assert!(refused.contains("tandem-node: the new program refuses the settings"), "{refused}");
    on_host("cmp /run/tandem-node.pid ~/before && kill -0 $(cat ~/before)");
    on_host("cat ~/good > /etc/tandem/node.toml; dpkg --configure --pending");
    on_host("! cmp /run/tandem-node.pid ~/before");
    let relay = on_host("systemctl show --property ActiveState --value tandem-relay");
    assert_eq!(relay.trim(), "inactive");

    on_host("/usr/local/bin/tandem --version && /usr/local/bin/tandem-relay --version");
    on_host("cmp ~/old /var/backups/tandem/tandem && grep mine tandem-relay.service");
    on_host("test ! -e tandem-node.service && test -e a.wants/tandem-node.service");
    on_host("systemctl start tandem-relay");
    center.enter_until(DESK, "tandem cluster status", "voters up: 3 of 3");
}
