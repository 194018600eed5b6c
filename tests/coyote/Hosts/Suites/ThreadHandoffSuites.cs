using Grpc.Core;
using Membership.Client;
using Membership.Cpg;
using Membership.Daemon.Groups;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Exploration.Hosts.Steering;
using Membership.Explorer;
using Membership.Links;
using Membership.Linux;
using Membership.Requests;
using Membership.Totem;

namespace Membership.Exploration.Hosts.Suites;

/// <summary>
/// Explores the lock-free handoffs between the ring thread and other threads. The models are small enough for an exhaustive search of their
/// interleavings.
/// </summary>
/// <remarks>
/// Safety: a reader sees each record once and in order. Closing a stream limiter waits for all open streams, and a closed limiter admits no
/// stream. Liveness: no wake-up is lost, so all readers finish once all writers have finished.
/// </remarks>
internal static class ThreadHandoffSuites
{
    // The search covers every interleaving with up to this many preemptions. Models with more contention use the lower bound.
    private const int DefaultPreemptions = 3;
    private const int ReducedPreemptions = 2;

    /// <summary>Two threads raise a signal while a third thread arms it, checks its condition and waits.</summary>
    public static void Signal(IExploration exploration) => Run(exploration, world =>
    {
        var signal = new BatchSignal();
        var published = 0;
        Fiber waiter = null!;   // assigned below, before the thread runs
        void Publish()
        {
            Interlocked.Increment(ref published);
            signal.Raise();
        }

        waiter = world.StartThread("waiter", () =>
        {
            while (true)
            {
                var armed = signal.WaitForNextRaise();
                if (Volatile.Read(ref published) == 2) return;
                waiter.Await(armed);
            }
        });
        return [waiter, world.StartThread("first", Publish), world.StartThread("second", Publish)];
    });

    /// <summary>Three threads queue one request each. A thread that finds no active writer writes all queued requests.</summary>
    public static void Writer(IExploration exploration) => Run(exploration, world =>
    {
        const int Senders = 3;
        var writerGate = new SingleWorkerGate(startsBusy: false);
        int ready = 0, written = 0, writers = 0, finishedSenders = 0;
        void Send()
        {
            Interlocked.Increment(ref ready);
            if (writerGate.SignalAndTryEnter()) Write();
            if (Interlocked.Increment(ref finishedSenders) == Senders)
                world.AssertOrFailIteration(written == Senders, "all requests must have been written when the last sender finishes");
        }

        void Write()
        {
            long round;
            do
            {
                round = writerGate.BeginRound();
                world.AssertOrFailIteration(Interlocked.Increment(ref writers) == 1, "only one thread may write at a time");
                written += Interlocked.Exchange(ref ready, 0);
                Interlocked.Decrement(ref writers);
            }
            while (!writerGate.TryReturnToIdle(round));
        }

        return [.. Enumerable.Range(1, Senders).Select(sender => world.StartThread($"sender {sender}", Send))];
    }, ReducedPreemptions);

    /// <summary>The ring thread appends records in batches, while a session refreshes its reader, reads and waits.</summary>
    public static void Reader(IExploration exploration) => Run(exploration, world =>
    {
        const int Batches = 3;   // one more batch must follow the batch that could be read twice
        var log = new GroupEventLog(256 * 1024);
        var router = new GroupEventRouter(new NodeId(1), log);
        var reader = new GroupEventLogReader(log, new BatchSignal());
        router.Watch(reader, "g");
        router.Watch(new GroupEventLogReader(log, new BatchSignal()), "other");
        Fiber session = null!;   // assigned below, before the thread runs
        var writer = world.StartThread("ring", () =>
        {
            for (var batch = 1; batch <= Batches; batch++)
            {
                router.OnMessage(CreateDelivery("other", (ulong)batch), [], 0);
                router.OnMessage(CreateDelivery("g", (ulong)batch), [], 0);
                router.OnBatchEnd();
            }
        });
        session = world.StartThread("session", () =>
        {
            for (ulong read = 0; read < Batches;)
            {
                var armed = reader.Signal.WaitForNextRaise();
                reader.Refresh();
                var before = read;
                while (reader.ReadNext(out var record, out _, out _) is LogReadResult.Event)
                    world.AssertOrFailIteration(record.SenderCounter == ++read, "a reader must see each record once and in order");
                if (read == before) session.Await(armed);
            }
        });
        return [writer, session];
    }, ReducedPreemptions);

    /// <summary>
    /// A watch is disconnected and a new watch resumes from its position, while the ring thread appends records. The ring thread also
    /// handles commands in the middle of a batch.
    /// </summary>
    public static void Resume(IExploration exploration) => Run(exploration, world =>
    {
        const int Batches = 3;
        var log = new GroupEventLog(256 * 1024);
        var router = new GroupEventRouter(new NodeId(1), log);
        var (reader, other) = (new GroupEventLogReader(log, new BatchSignal()), new GroupEventLogReader(log, new BatchSignal()));
        var watch = router.Watch(reader, "g");
        router.Watch(other, "other");
        var (answered, disconnectPosition) = (new BatchSignal(), 0L);
        GroupEventLogReader? resumed = null;
        Fiber ring = null!, client = null!;   // assigned below, before the threads run
        var isRetained = false;
        void HandleCommand()
        {
            var position = Volatile.Read(ref disconnectPosition);
            if (position == 0 || resumed is not null) return;
            if (!isRetained)   // the first command disconnects the watch; the second resumes it
            {
                world.AssertOrFailIteration(router.TryRetainRecording("g"), "retaining a watched group must succeed");
                router.Unwatch(watch);
                isRetained = true;
                return;
            }
            var resumedReader = new GroupEventLogReader(log, new BatchSignal());
            world.AssertOrFailIteration(
                router.WatchAfterPosition(resumedReader, "g", position) is not null,
                "a watch of a retained group must be resumable from the position of the disconnect");
            router.ReleaseRecording("g");
            Volatile.Write(ref resumed, resumedReader);
            answered.Raise();
        }

        ring = world.StartThread("ring", () =>
        {
            for (var batch = 1; batch <= Batches; batch++)
            {
                router.OnMessage(CreateDelivery("other", (ulong)batch), [], 0);
                HandleCommand();
                router.OnMessage(CreateDelivery("g", (ulong)batch), [], 0);
                HandleCommand();
                router.OnBatchEnd();
            }
            ring.Wait(() => disconnectPosition > 0, static () => long.MaxValue);
            HandleCommand();
            HandleCommand();
        });
        client = world.StartThread("client", () =>
        {
            var (from, read) = (reader, 0UL);
            while (read < Batches)
            {
                var armed = from.Signal.WaitForNextRaise();
                from.Refresh();
                var before = read;
                if (from.ReadNext(out var record, out _, out _) is LogReadResult.Event)
                    world.AssertOrFailIteration(
                        record.SenderCounter == ++read,
                        "each record must arrive once and in order, from either the disconnected watch or the resumed watch");
                if (read == before)
                {
                    client.Await(armed);
                    continue;
                }
                if (from != reader) continue;
                var resumeSignalled = answered.WaitForNextRaise();
                Volatile.Write(ref disconnectPosition, reader.Position);
                client.Await(resumeSignalled);
                from = Volatile.Read(ref resumed)!;   // not null, because the ring thread has just signalled the resume
            }
        });
        return [ring, client];
    }, ReducedPreemptions);

    /// <summary>Two streams enter and leave a stream limiter while another thread closes it.</summary>
    public static void Gate(IExploration exploration) => Run(exploration, world =>
    {
        var limiter = new StreamLimiter(2, "tests are run by");
        var isDrained = false;
        Fiber closer = null!;   // assigned below, before the thread runs
        void Stream()
        {
            try
            {
                using var open = limiter.AdmitStream();
                world.AssertOrFailIteration(!isDrained, "no stream may be open after the limiter has reported that all streams have ended");
                world.OnPreemptionPoint();
                world.AssertOrFailIteration(!isDrained, "no stream may be open after the limiter has reported that all streams have ended");
            }
            catch (RpcException)
            {
                // The limiter was already closed and rejected the stream.
            }
        }

        closer = world.StartThread("closer", () =>
        {
            closer.Await(limiter.CloseAndDrainAsync("closed"));
            isDrained = true;
        });
        return [closer, world.StartThread("stream", Stream), world.StartThread("another stream", Stream)];
    });

    /// <summary>Other threads post a message, a command and a leave request, while the ring thread drains its mailbox and waits.</summary>
    public static void Mailbox(IExploration exploration) => Run(exploration, world =>
    {
        var mailbox = new RingThreadMailbox(4);
        Fiber ring = null!;   // assigned below, before the thread runs
        ring = world.StartThread("ring", () =>
        {
            var (messages, commands) = (0, 0);
            using var wake = new PollSet(1);
            while (true)
            {
                mailbox.AcknowledgeUrgentSignals();
                while (mailbox.Commands.Reader.TryRead(out _)) commands++;
                var isLeaving = mailbox.IsLeaving;
                while (mailbox.SubmissionQueue.Reader.TryRead(out _)) messages++;
                if (isLeaving && messages == 1 && commands == 1) return;
                if (!mailbox.TryBeginWait(wantsSubmits: true)) continue;
                ring.Wait(() => IsReadable(wake, mailbox.Descriptor), static () => long.MaxValue);
                mailbox.EndWait();
                mailbox.ResetEventFd();
            }
        });
        return
        [
            ring,
            world.StartThread("sender", () =>
            {
                mailbox.SubmissionQueue.Writer.TryWrite(default);
                mailbox.WakeForSubmit();
            }),
            world.StartThread("asker", () =>
            {
                mailbox.Commands.Writer.TryWrite(new NoOpCommand());
                mailbox.Wake();
            }),
            world.StartThread("leaver", mailbox.RequestLeave),
        ];
    }, ReducedPreemptions);

    /// <summary>
    /// A session's reading task reserves receipt slots and finishes, the ring thread fills in the results, and the writing task dequeues
    /// the receipts.
    /// </summary>
    public static void Receipts(IExploration exploration) => Run(exploration, world =>
    {
        const int Messages = 2;
        var table = new ReceiptTable(1000);
        var signal = new BatchSignal();
        var window = new ReceiptWindow(table, signal);
        var reservedSlots = new Queue<ulong>();
        var isComplete = false;
        Fiber ring = null!, writing = null!;   // assigned below, before the threads run
        var reading = world.StartThread("reading", () =>
        {
            // Completes synchronously, because the window has free slots.
            for (var message = 0; message < Messages; message++)
                reservedSlots.Enqueue(window.ReserveAsync(CancellationToken.None).AsTask().Result);
            window.Complete();
            isComplete = true;
        });
        ring = world.StartThread("ring", () =>
        {
            for (ulong answered = 0; answered < Messages; answered++)
            {
                ring.Wait(() => reservedSlots.Count > 0 || isComplete, static () => long.MaxValue);
                window.OnSubmitResult(reservedSlots.Dequeue(), new SendResult(GroupRequestStatus.Accepted, answered + 1));
                table.OnDelivered(
                    new Delivery(RingId.None, new Seq(answered + 1), 0, new NodeId(1), 1, answered + 1, DeliveryLevel.Agreed, 0), 0);
                table.OnBatchEnd();
            }
        });
        writing = world.StartThread("writing", () =>
        {
            ulong receipts = 0;
            while (true)
            {
                var armed = signal.WaitForNextRaise();
                var before = receipts;
                while (window.TryDequeue(out var outcome))
                    world.AssertOrFailIteration(outcome.Counter == ++receipts, "receipts must arrive once and in send order");
                window.ReleaseDequeued();
                if (window.HasEnded) break;
                if (receipts == before) writing.Await(armed);
            }

            world.AssertOrFailIteration(receipts == Messages, "every message must have its receipt when the receipt window ends");
        });
        return [reading, ring, writing];
    }, 1);

    private static void Run(IExploration exploration, Func<DeterministicRuntime, Fiber[]> threads, int preemptions = DefaultPreemptions) =>
        DeterministicRuntime.Run(
            new DeterministicRuntime(exploration) { PreemptionBudget = preemptions },
            async world =>
            {
                foreach (var thread in threads(world)) await thread.Completion;
            });

    private static GroupDelivery CreateDelivery(string group, ulong counter) => new(
        string.Intern(group), new GroupMember(new NodeId(2), 1, 1), 1, ViewId.Regular(RingId.None),
        new Delivery(RingId.None, new Seq(counter), 0, new NodeId(2), 1, counter, DeliveryLevel.Agreed, 0));

    private static bool IsReadable(PollSet wake, int descriptor)
    {
        wake.Clear();
        var pollIndex = wake.Add(descriptor, Libc.PollIn);
        wake.Wait(0);
        return wake.GetReadyEvents(pollIndex) != 0;
    }

    private sealed class NoOpCommand : RingCommand
    {
        public override void Run(RingLoop loop)
        {
        }

        public override void Abandon(RingStoppedException reason)
        {
        }
    }
}
