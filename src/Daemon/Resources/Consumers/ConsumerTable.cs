using Membership.KeeperContract;
using Membership.Quorum;
using Membership.V1;

namespace Membership.Daemon.Resources.Consumers;

/// <summary>Tracks this node's resources of type consumer: which clients offer to serve them, what each was asked to run, and until when. Its output goes to <see cref="IConsumerEffects"/> and to the clients.</summary>
/// <remarks>
/// Single-threaded. The table accepts the same commands and emits the same events as a keeper. A resource counts as stopped when its client reports that, or when its granted time plus a fifth of a lease has passed. That margin covers clock drift and the time that the client needs to stop.
/// </remarks>
internal sealed class ConsumerTable
{
    /// <summary>The divisor for the share of a lease (one tenth) that a client reserves for stopping if it gets no renewal.</summary>
    private const int StopShare = 10;

    /// <summary>The maximum length of a client's stop reason, which is replicated to every node.</summary>
    private const int ReasonLengthMax = 400;

    private const long NanosecondsPerMillisecond = 1_000_000;
    private const string AsAsked = "stopped on request";

    private readonly IConsumerEffects _effects;
    private readonly List<ConsumerProgram> _programs = [];   // the first client that offers a resource is asked to run it
    private readonly List<Hold> _holds = [];                 // in start order

    private enum Phase
    {
        /// <summary>The start is waiting for an earlier instance of the same resource to stop.</summary>
        Waiting,
        Starting,
        Running,
        Stopping,
    }

    /// <param name="effects">Carries out the table's side effects.</param>
    /// <param name="earlier">The resources that the previous daemon run asked clients to run.</param>
    /// <param name="until">The expiry of the previous daemon run's last lease.</param>
    public ConsumerTable(IConsumerEffects effects, IReadOnlyList<ConsumerRecord> earlier, long until)
    {
        _effects = effects;
        _holds.AddRange(earlier.Select(record => new Hold(record) { Phase = Phase.Running, Until = until, ExtendedUntil = 0 }));
    }

    /// <summary>Allows the resources of the previous daemon run to be renewed. Called after the node has learned of them and requested a stop of those that it does not own.</summary>
    public void Adopt()
    {
        foreach (var hold in _holds.Where(hold => hold.Phase == Phase.Running)) hold.ExtendedUntil = long.MaxValue;
    }

    /// <summary>Returns when <see cref="Tick"/> is next due, or null if nothing is due before the next input.</summary>
    public long? NextDeadline(ConsumerTime time) => _holds.Where(hold => hold.Phase != Phase.Waiting).Select(hold => (long?)EndOf(hold, time)).Min();

    /// <summary>Handles the node's command to start a resource.</summary>
    public void Start(KeeperCommand.Start start, ConsumerTime time)
    {
        var hold = new Hold(new ConsumerRecord(start.Name, start.Hold, start.StopTimeoutMs));
        var older = _holds.FindAll(other => other.Name == start.Name);
        _holds.Add(hold);
        if (older.Count == 0) Begin(hold, time);
        foreach (var other in older) Stop(other, "replaced by a newer start", time);
    }

    /// <summary>Handles the node's command to stop a resource.</summary>
    public void Stop(KeeperCommand.Stop stop, ConsumerTime time)
    {
        if (_holds.Find(hold => hold.Number == stop.Hold) is { } held) Stop(held, AsAsked, time, stop.StopTimeoutMs);
        else _effects.Tell(new KeeperEvent.Stopped(stop.Name, stop.Hold, "not running on this node", Failed: false, LeaseEnded: false));
    }

    /// <summary>Handles a client's offer to serve a resource. The client may still be running an instance from an earlier call.</summary>
    public void Offer(ConsumerProgram program, ulong stillHas, ConsumerTime time)
    {
        _programs.Add(program);
        if (stillHas == 0)
        {
            _effects.Offered(program.Name);
            return;
        }

        var held = _holds.Find(hold => hold.Number == stillHas && hold.Name == program.Name && hold.Phase != Phase.Waiting);
        if (held is null || time.Now >= held.Until)
        {
            TellStop(program, stillHas);
            return;
        }

        held.Program = program;
        if (held.Phase == Phase.Stopping) TellStop(program, stillHas);
        else Runs(held);
    }

    /// <summary>Handles a client's renewal request and replies with how long it may keep running the resource.</summary>
    public void Ask(ConsumerProgram program, ServeAsk ask, ConsumerTime time)
    {
        // An expired grant is never renewed: the client may have stopped, and another node may have started the resource.
        if (Find(program, ask.Hold) is not { } hold || time.Now >= hold.Until)
        {
            TellStop(program, ask.Hold);
            return;
        }

        if (time.Now < hold.ExtendedUntil) hold.Until = Math.Max(hold.Until, time.Until);
        var left = hold.Until - time.Now;
        var run = Math.Max(left - (time.Lease / StopShare), 0);
        program.Tell(new ServeResponse { Time = new ServeTime { Hold = ask.Hold, Sent = ask.Sent, RunMs = Milliseconds(run), EndMs = Milliseconds(left) } });
    }

    /// <summary>Handles a client's report that it has started the resource.</summary>
    public void Started(ConsumerProgram program, ServeStarted started)
    {
        if (Find(program, started.Hold) is { Phase: Phase.Starting } hold) Runs(hold);
    }

    /// <summary>Handles a client's report that the resource has completely stopped.</summary>
    public void Ended(ConsumerProgram program, ServeEnded ended, ConsumerTime time)
    {
        if (ended.Failed || ended.Withdraws) _programs.Remove(program);
        if (ended.Failed && !ended.Withdraws) _programs.Add(program);   // move the client to the back, so that another client is tried first
        if (Find(program, ended.Hold) is not { } hold) return;
        if (hold.Phase == Phase.Stopping) End(hold, hold.StopReason, hasFailed: false, leaseEnded: false, time);
        else End(hold, ended.Reason.Length > 0 ? Printable.Text(ended.Reason.ReplaceLineEndings(" "), ReasonLengthMax) : "its client stopped it", ended.Failed || ended.OutOfTime, ended.OutOfTime, time);
    }

    /// <summary>Removes a client whose call has ended. The client may keep running its resource until the granted time expires.</summary>
    public void Leave(ConsumerProgram program)
    {
        _programs.Remove(program);
        foreach (var hold in _holds.Where(hold => hold.Program == program)) hold.Program = null;
    }

    /// <summary>Ends the instances whose granted time and safety margin have passed.</summary>
    public void Tick(ConsumerTime time)
    {
        foreach (var hold in _holds.FindAll(hold => hold.Phase != Phase.Waiting && time.Now >= EndOf(hold, time)))
        {
            if (hold.Program is { } program)
            {
                TellStop(program, hold.Number);
                if (_programs.Remove(program)) _programs.Add(program);   // move the client to the back, so that another client is tried first
            }

            if (hold.Phase == Phase.Stopping) End(hold, $"{hold.StopReason}; its client did not confirm the stop, and its granted time has expired", hasFailed: false, leaseEnded: false, time);
            else End(hold, "its client disconnected or timed out", hasFailed: true, time.IsOver, time);
        }
    }

    private static long EndOf(Hold hold, ConsumerTime time) => hold.Until + (time.Lease / QuorumOptions.ClockMargin);

    private static uint Milliseconds(long nanoseconds) => (uint)(nanoseconds / NanosecondsPerMillisecond);

    private static void TellStop(ConsumerProgram program, ulong hold) => program.Tell(new ServeResponse { Stop = new ServeStop { Hold = hold } });

    private Hold? Find(ConsumerProgram program, ulong number) => _holds.Find(hold => hold.Number == number && hold.Program == program);

    private void Begin(Hold hold, ConsumerTime time)
    {
        if (time.IsOver)
        {
            End(hold, "was not started: this node's lease has expired", hasFailed: true, leaseEnded: true, time);
            return;
        }

        if (_programs.Find(program => program.Name == hold.Name) is not { } first)
        {
            End(hold, $"no client on this node serves {hold.Name}", hasFailed: true, leaseEnded: false, time);
            return;
        }

        // Write the record before notifying the client, so that the next daemon run knows what the client may be running.
        (hold.Phase, hold.Program, hold.Until) = (Phase.Starting, first, time.Until);
        if (Remember() is { } failure) End(hold, failure, hasFailed: true, leaseEnded: false, time);
        else first.Tell(new ServeResponse { Start = new ServeStart { Hold = hold.Number } });
    }

    private void Runs(Hold hold)
    {
        hold.Phase = Phase.Running;
        _effects.Tell(new KeeperEvent.Running(hold.Name, hold.Number));
    }

    private void Stop(Hold hold, string reason, ConsumerTime time, long? within = null)
    {
        if (hold.Phase == Phase.Waiting) End(hold, reason, hasFailed: false, leaseEnded: false, time);
        if (hold.Phase is Phase.Waiting or Phase.Stopping) return;
        (hold.Phase, hold.StopReason, hold.ExtendedUntil) = (Phase.Stopping, reason, time.Now + ((within ?? hold.Record.StopTimeoutMs) * NanosecondsPerMillisecond));
        if (hold.Program is { } program) TellStop(program, hold.Number);
    }

    private void End(Hold hold, string reason, bool hasFailed, bool leaseEnded, ConsumerTime time)
    {
        _holds.Remove(hold);
        Remember();   // a failure is harmless: the next daemon run merely waits for an instance that has already stopped
        _effects.Tell(new KeeperEvent.Stopped(hold.Name, hold.Number, reason, hasFailed, leaseEnded));
        if (_holds.Find(other => other.Name == hold.Name) is { Phase: Phase.Waiting } next) Begin(next, time);
    }

    private string? Remember() => _effects.Remember([.. _holds.Where(hold => hold.Phase != Phase.Waiting).Select(hold => hold.Record)]);

    /// <summary>One instance of a resource, from its start command until it has stopped.</summary>
    private sealed class Hold(ConsumerRecord record)
    {
        public ConsumerRecord Record { get; } = record;

        public string Name => Record.Name;

        public ulong Number => Record.Hold;

        public Phase Phase { get; set; }

        /// <summary>The client that runs this instance, or null if its call was lost.</summary>
        public ConsumerProgram? Program { get; set; }

        /// <summary>The latest expiry time that the client was granted or may have been granted.</summary>
        public long Until { get; set; }

        /// <summary>The time after which the client's grant is no longer renewed.</summary>
        public long ExtendedUntil { get; set; } = long.MaxValue;

        public string StopReason { get; set; } = "";
    }
}
