//! The threads that wait for packets and ticks.
//!
//! Each worker has its own set of sockets (epoll, level-triggered) and its own list of slots. Making
//! and ending sessions reaches it as commands, and a bell (an eventfd) wakes it. The tick of 20 ms
//! is a timer among the sockets: it follows a fixed grid, so that music never drifts, and the wait for each
//! packet sets no timer of its own. Without sessions a worker sleeps.

use std::{
    io,
    net::UdpSocket,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc::{RecvTimeoutError, SyncSender, sync_channel},
    },
    thread,
};

use parking_lot::Mutex;
use rustix::{
    buffer::spare_capacity,
    event::{EventfdFlags, epoll, eventfd},
    fd::OwnedFd,
    time::{
        Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create,
        timerfd_settime,
    },
};
use tandem_common::id_map::IdMap;
use tandem_rtp::{limits::DATAGRAM_MAX, session::Channel};
use tokio::sync::oneshot;

use super::{
    MediaPlane,
    slot::{Activity, Scratch, Slot},
};
use crate::limits::{LET_GO_MAX, OWNER_CHECK_TICKS, POLL_EVENTS_MAX, TICK};

const BELL: u64 = u64::MAX;
const TIMER: u64 = u64::MAX - 1;

/// The part of a worker that others reach.
pub(super) struct WorkerHandle {
    poll: OwnedFd,
    bell: OwnedFd,
    timer: OwnedFd,
    commands: Mutex<Vec<Command>>,
    stop: AtomicBool,
}

enum Command {
    Add(Arc<Slot>),
    /// The sender is dropped once the slot is.
    Remove(u64, Option<SyncSender<()>>),
    /// Somebody wants to know whether the thread goes on.
    Answer(oneshot::Sender<()>),
}

/// Whether to wait until a thread has let go of a slot, so that its ports are free. Never on a
/// media thread itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Wait {
    No,
    UntilGone,
}

/// The threads; they end when this is stopped or dropped.
pub struct Workers {
    plane: Arc<MediaPlane>,
    threads: Vec<thread::JoinHandle<()>>,
}

impl Workers {
    pub(super) fn spawn(plane: &Arc<MediaPlane>) -> io::Result<Self> {
        let mut workers = Self { plane: Arc::clone(plane), threads: Vec::new() };
        for index in 0..plane.workers.len() {
            let plane = Arc::clone(plane);
            let name = format!("media-{index}");
            let thread = thread::Builder::new().name(name).spawn(move || {
                if let Some(handle) = plane.workers.get(index) {
                    Worker::new(&plane, handle).run();
                }
            })?;
            workers.threads.push(thread);
        }
        Ok(workers)
    }

    /// Ends the threads and waits for them.
    pub fn stop(mut self) {
        self.ring();
        for thread in self.threads.drain(..) {
            if thread.join().is_err() {
                tracing::error!("a media thread ended by a panic; this is a bug");
            }
        }
    }

    fn ring(&self) {
        for handle in &self.plane.workers {
            handle.stop.store(true, Ordering::Release);
            handle.ring();
        }
    }
}

impl Drop for Workers {
    fn drop(&mut self) {
        self.ring();
    }
}

impl WorkerHandle {
    pub(super) fn new() -> io::Result<Self> {
        let poll = epoll::create(epoll::CreateFlags::CLOEXEC)?;
        let bell = eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?;
        epoll::add(&poll, &bell, epoll::EventData::new_u64(BELL), epoll::EventFlags::IN)?;
        let timer = timerfd_create(
            TimerfdClockId::Monotonic,
            TimerfdFlags::CLOEXEC | TimerfdFlags::NONBLOCK,
        )?;
        epoll::add(&poll, &timer, epoll::EventData::new_u64(TIMER), epoll::EventFlags::IN)?;
        Ok(Self {
            poll,
            bell,
            timer,
            commands: Mutex::new(Vec::new()),
            stop: AtomicBool::new(false),
        })
    }

    /// Gives the worker a slot. A packet that is reported before the command is obeyed is reported again.
    pub(super) fn add(&self, slot: &Arc<Slot>) -> io::Result<()> {
        self.command(Command::Add(Arc::clone(slot)));
        let watched =
            slot.sockets().try_for_each(|(channel, socket)| self.watch(slot, channel, socket));
        if watched.is_err() {
            self.command(Command::Remove(slot.key, None));
        }
        watched
    }

    /// Waits for packets on one more socket of a slot.
    pub(super) fn watch(
        &self,
        slot: &Slot,
        channel: Channel,
        socket: &UdpSocket,
    ) -> io::Result<()> {
        let data = epoll::EventData::new_u64(slot.key << 1 | u64::from(channel == Channel::Rtcp));
        Ok(epoll::add(&self.poll, socket, data, epoll::EventFlags::IN)?)
    }

    /// Takes a slot away.
    pub(super) fn remove(&self, slot: &Slot, wait: Wait) {
        for (_, socket) in slot.sockets() {
            if let Err(error) = epoll::delete(&self.poll, socket) {
                tracing::debug!(leg = %slot.leg, %error, "a socket was not watched");
            }
        }
        let (held, gone) = sync_channel::<()>(0);
        self.command(Command::Remove(slot.key, Some(held)));
        // Ends at once when the sender is dropped; the bound is for a thread that has died.
        if wait == Wait::UntilGone
            && gone.recv_timeout(LET_GO_MAX) == Err(RecvTimeoutError::Timeout)
        {
            tracing::warn!(leg = %slot.leg, "a media thread is late; the ports are free later");
        }
    }

    /// Returns when the thread has answered.
    pub(super) async fn answers(&self) {
        let (asked, answer) = oneshot::channel();
        self.command(Command::Answer(asked));
        if answer.await.is_err() {
            // The thread is gone, and answers never.
            std::future::pending().await
        }
    }

    fn command(&self, command: Command) {
        self.commands.lock().push(command);
        self.ring();
    }

    fn ring(&self) {
        // A bell that rings already is full, which is as good.
        if let Err(error) = rustix::io::write(&self.bell, &1u64.to_ne_bytes())
            && error != rustix::io::Errno::WOULDBLOCK
        {
            tracing::error!(%error, "a media thread cannot be woken; restart the relay");
        }
    }
}

struct Worker<'a> {
    plane: &'a MediaPlane,
    handle: &'a WorkerHandle,
    slots: IdMap<u64, Arc<Slot>>,
    scratch: Scratch,
    datagram: Box<[u8; DATAGRAM_MAX]>,
    ticks: u64,
}

impl<'a> Worker<'a> {
    fn new(plane: &'a MediaPlane, handle: &'a WorkerHandle) -> Self {
        Self {
            plane,
            handle,
            slots: IdMap::default(),
            scratch: Scratch::new(),
            datagram: Box::new([0; DATAGRAM_MAX]),
            ticks: 0,
        }
    }

    fn run(mut self) {
        let mut events = Vec::with_capacity(POLL_EVENTS_MAX);
        while !self.handle.stop.load(Ordering::Acquire) {
            match epoll::wait(&self.handle.poll, spare_capacity(&mut events), None) {
                Ok(_) | Err(rustix::io::Errno::INTR) => {}
                Err(error) => {
                    tracing::error!(%error, "waiting for packets failed; this thread pauses a tick");
                    thread::sleep(TICK);
                }
            }
            // Packets first: a mix plays what has come.
            let mut is_due = false;
            for event in events.drain(..) {
                match event.data.u64() {
                    BELL => {
                        silence(&self.handle.bell);
                        self.obey();
                    }
                    TIMER => is_due = true,
                    data => self.receive(data),
                }
            }
            if is_due {
                // Missed ticks count as one: each session makes up for them by itself.
                silence(&self.handle.timer);
                self.tick();
            }
        }
    }

    fn obey(&mut self) {
        let commands = std::mem::take(&mut *self.handle.commands.lock());
        let was_empty = self.slots.is_empty();
        for command in commands {
            match command {
                Command::Add(slot) => drop(self.slots.insert(slot.key, slot)),
                Command::Remove(key, held) => {
                    drop(self.slots.remove(&key));
                    drop(held);
                }
                // Who asked may have gone.
                Command::Answer(asked) => drop(asked.send(())),
            }
        }
        if was_empty != self.slots.is_empty() {
            self.set_timer();
        }
    }

    /// Ticks from now on, or, without sessions, no more.
    fn set_timer(&self) {
        let nanos = |tv_nsec| Timespec { tv_sec: 0, tv_nsec };
        let first = nanos((!self.slots.is_empty()).into());
        let times = Itimerspec { it_value: first, it_interval: nanos(TICK.subsec_nanos().into()) };
        if let Err(error) = timerfd_settime(&self.handle.timer, TimerfdTimerFlags::empty(), &times)
        {
            tracing::error!(%error, "the timer of a media thread cannot be set; restart the relay");
        }
    }

    fn receive(&mut self, data: u64) {
        let Some(slot) = self.slots.get(&(data >> 1)) else { return };
        let channel = if data & 1 == 0 { Channel::Rtp } else { Channel::Rtcp };
        let Some((_, socket)) = slot.sockets().find(|(own, _)| *own == channel) else { return };
        // One packet each turn: a second look would mostly find nothing and cost a system call, and
        // where there is more the next wait returns at once.
        let Ok((len, from)) = socket.recv_from(&mut self.datagram[..]) else { return };
        let Some(bytes) = self.datagram.get(..len) else { return };
        self.plane.contain(slot, &mut self.scratch, |scratch| {
            self.plane.handle_phone_packet(slot, channel, from, bytes, scratch);
        });
    }

    fn tick(&mut self) {
        self.ticks += 1;
        let listening = self.ticks.is_multiple_of(OWNER_CHECK_TICKS);
        let owners = listening.then(|| self.plane.events.listening());
        let (began, mut ended) = (self.plane.clock.now(), Vec::new());
        for slot in self.slots.values() {
            if let Some(owners) = &owners {
                slot.note_owner(began, owners);
            }
            if slot.rests(began) {
                continue;
            }
            let ticked = catch_unwind(AssertUnwindSafe(|| {
                let now = self.plane.clock.now();
                let activity = slot.handle_tick(self.plane, now, &mut self.scratch);
                self.plane.deliver_local(now, slot, &mut self.scratch);
                activity
            }));
            match ticked {
                Ok(Activity::Active) => {}
                Ok(Activity::Ended) => ended.push((Arc::clone(slot), Broken::No)),
                Err(_) => {
                    self.scratch.clear();
                    ended.push((Arc::clone(slot), Broken::Yes));
                }
            }
        }
        for (slot, broken) in ended {
            match broken {
                Broken::No => self.plane.forget(&slot, Wait::No),
                Broken::Yes => self.plane.drop_broken(&slot),
            }
        }
    }
}

/// Takes the count of the bell or the timer, so that it is not reported again.
fn silence(counter: &OwnedFd) {
    if let Err(error) = rustix::io::read(counter, &mut [0; 8])
        && error != rustix::io::Errno::WOULDBLOCK
    {
        tracing::error!(%error, "the bell or the timer of a media thread is broken");
    }
}

#[derive(Debug, Clone, Copy)]
enum Broken {
    No,
    Yes,
}
