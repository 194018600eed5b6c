using Membership.KeeperContract;
using Membership.Quorum;
using Membership.Text;
using Membership.V1;

namespace Membership.Requests;

/// <summary>
/// Tracks this node's resources of type consumer: which clients offer to serve them, what each was asked to run, and until when. Its output
/// goes to <see cref="IConsumerEffects"/> and to the clients.
/// </summary>
/// <remarks>
/// Single-threaded. The table accepts the same commands and emits the same events as a keeper. A resource counts as stopped when its client
/// reports that, or when its granted time plus a fifth of a lease has passed. That margin covers clock drift and the time that the client
/// needs to stop.
/// </remarks>
public sealed class ConsumerResourceTable
{
    /// <summary>The divisor for the share of a lease (one tenth) that a client reserves for stopping if it gets no renewal.</summary>
    private const int StopReserveDivisor = 10;

    /// <summary>The maximum length of a client's stop reason, which is replicated to every node.</summary>
    private const int ReasonLengthMax = 400;

    private const long NanosecondsPerMillisecond = 1_000_000;
    private const string StoppedOnRequestReason = "stopped on request";

    private readonly IConsumerEffects _effects;
    private readonly List<ResourceServingClient> _clients = [];   // the first client that offers a resource is asked to run it
    private readonly List<ResourceInstance> _instances = [];                 // in start order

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
    public ConsumerResourceTable(IConsumerEffects effects, IReadOnlyList<ConsumerRecord> earlier, long until)
    {
        _effects = effects;
        _instances.AddRange(
            earlier.Select(record => new ResourceInstance(record) { Phase = Phase.Running, GrantedUntil = until, RenewableUntil = 0 }));
    }

    /// <summary>
    /// Allows the resources of the previous daemon run to be renewed. Called after the node has learned of them and requested a stop of
    /// those that it does not own.
    /// </summary>
    public void AdoptRecoveredResources()
    {
        foreach (var hold in _instances.Where(hold => hold.Phase == Phase.Running)) hold.RenewableUntil = long.MaxValue;
    }

    /// <summary>Returns when <see cref="Tick"/> is next due, or null if nothing is due before the next input.</summary>
    public long? NextDeadline(LeaseClockReading time) =>
        _instances.Where(hold => hold.Phase != Phase.Waiting).Select(hold => (long?)GetExpiryWithMargin(hold, time)).Min();

    /// <summary>Handles the node's command to start a resource.</summary>
    public void Start(KeeperCommand.Start start, LeaseClockReading time)
    {
        var hold = new ResourceInstance(new ConsumerRecord(start.Name, start.StartNumber, start.StopTimeoutMs));
        var older = _instances.FindAll(other => other.Name == start.Name);
        _instances.Add(hold);
        if (older.Count == 0) StartInstance(hold, time);
        foreach (var other in older) Stop(other, "replaced by a newer start", time);
    }

    /// <summary>Handles the node's command to stop a resource.</summary>
    public void Stop(KeeperCommand.Stop stop, LeaseClockReading time)
    {
        if (_instances.Find(hold => hold.Number == stop.StartNumber) is { } held)
            Stop(held, StoppedOnRequestReason, time, stop.StopTimeoutMs);
        else
            _effects.NotifyNode(
                new KeeperEvent.Stopped(stop.Name, stop.StartNumber, "not running on this node", Failed: false, LeaseEnded: false));
    }

    /// <summary>Handles a client's offer to serve a resource. The client may still be running an instance from an earlier call.</summary>
    public void HandleServeOffer(ResourceServingClient client, ulong runningInstanceNumber, LeaseClockReading time)
    {
        _clients.Add(client);
        if (runningInstanceNumber == 0)
        {
            _effects.OnOffered(client.ResourceName);
            return;
        }

        var held = _instances.Find(
            hold => hold.Number == runningInstanceNumber && hold.Name == client.ResourceName && hold.Phase != Phase.Waiting);
        if (held is null || time.Now >= held.GrantedUntil)
        {
            SendStop(client, runningInstanceNumber);
            return;
        }

        held.Client = client;
        if (held.Phase == Phase.Stopping) SendStop(client, runningInstanceNumber);
        else MarkRunning(held);
    }

    /// <summary>Handles a client's renewal request and replies with how long it may keep running the resource.</summary>
    public void HandleRenewalRequest(ResourceServingClient client, ServeAsk ask, LeaseClockReading time)
    {
        // An expired grant is never renewed: the client may have stopped, and another node may have started the resource.
        if (FindInstance(client, ask.Hold) is not { } hold || time.Now >= hold.GrantedUntil)
        {
            SendStop(client, ask.Hold);
            return;
        }

        if (time.Now < hold.RenewableUntil) hold.GrantedUntil = Math.Max(hold.GrantedUntil, time.LeaseExpiry);
        var remaining = hold.GrantedUntil - time.Now;
        var run = Math.Max(remaining - (time.LeaseDuration / StopReserveDivisor), 0);
        client.Send(new ServeResponse
        {
            Time = new ServeTime { Hold = ask.Hold, Sent = ask.Sent, RunMs = ToMilliseconds(run), EndMs = ToMilliseconds(remaining) },
        });
    }

    /// <summary>Handles a client's report that it has started the resource.</summary>
    public void HandleStarted(ResourceServingClient client, ServeStarted started)
    {
        if (FindInstance(client, started.Hold) is { Phase: Phase.Starting } hold) MarkRunning(hold);
    }

    /// <summary>Handles a client's report that the resource has completely stopped.</summary>
    public void HandleEnded(ResourceServingClient client, ServeEnded ended, LeaseClockReading time)
    {
        if (ended.Failed || ended.Withdraws) _clients.Remove(client);
        if (ended.Failed && !ended.Withdraws) _clients.Add(client);   // move the client to the back, so that another client is tried first
        if (FindInstance(client, ended.Hold) is not { } hold) return;
        if (hold.Phase == Phase.Stopping) EndInstance(hold, hold.StopReason, hasFailed: false, leaseEnded: false, time);
        else
            EndInstance(
                hold,
                ended.Reason.Length > 0 ? Printable.Escape(ended.Reason.ReplaceLineEndings(" "), ReasonLengthMax) : "its client stopped it",
                ended.Failed || ended.OutOfTime, ended.OutOfTime, time);
    }

    /// <summary>Removes a client whose call has ended. The client may keep running its resource until the granted time expires.</summary>
    public void RemoveClient(ResourceServingClient client)
    {
        _clients.Remove(client);
        foreach (var hold in _instances.Where(hold => hold.Client == client)) hold.Client = null;
    }

    /// <summary>Ends the instances whose granted time and safety margin have passed.</summary>
    public void Tick(LeaseClockReading time)
    {
        foreach (var hold in _instances.FindAll(hold => hold.Phase != Phase.Waiting && time.Now >= GetExpiryWithMargin(hold, time)))
        {
            if (hold.Client is { } client)
            {
                SendStop(client, hold.Number);
                if (_clients.Remove(client)) _clients.Add(client);   // move the client to the back, so that another client is tried first
            }

            if (hold.Phase == Phase.Stopping)
                EndInstance(
                    hold, $"{hold.StopReason}; its client did not confirm the stop, and its granted time has expired", hasFailed: false,
                    leaseEnded: false, time);
            else EndInstance(hold, "its client disconnected or timed out", hasFailed: true, time.IsLeaseExpired, time);
        }
    }

    private static long GetExpiryWithMargin(ResourceInstance hold, LeaseClockReading time) =>
        hold.GrantedUntil + (time.LeaseDuration / QuorumOptions.ClockDriftDivisor);

    private static uint ToMilliseconds(long nanoseconds) => (uint)(nanoseconds / NanosecondsPerMillisecond);

    private static void SendStop(ResourceServingClient client, ulong hold) =>
        client.Send(new ServeResponse { Stop = new ServeStop { Hold = hold } });

    private ResourceInstance? FindInstance(ResourceServingClient client, ulong number) =>
        _instances.Find(hold => hold.Number == number && hold.Client == client);

    private void StartInstance(ResourceInstance hold, LeaseClockReading time)
    {
        if (time.IsLeaseExpired)
        {
            EndInstance(hold, "was not started: this node's lease has expired", hasFailed: true, leaseEnded: true, time);
            return;
        }

        if (_clients.Find(client => client.ResourceName == hold.Name) is not { } first)
        {
            EndInstance(hold, $"no client on this node serves {hold.Name}", hasFailed: true, leaseEnded: false, time);
            return;
        }

        // Write the record before notifying the client, so that the next daemon run knows what the client may be running.
        (hold.Phase, hold.Client, hold.GrantedUntil) = (Phase.Starting, first, time.LeaseExpiry);
        if (Persist() is { } failure) EndInstance(hold, failure, hasFailed: true, leaseEnded: false, time);
        else first.Send(new ServeResponse { Start = new ServeStart { Hold = hold.Number } });
    }

    private void MarkRunning(ResourceInstance hold)
    {
        hold.Phase = Phase.Running;
        _effects.NotifyNode(new KeeperEvent.Running(hold.Name, hold.Number));
    }

    private void Stop(ResourceInstance hold, string reason, LeaseClockReading time, long? within = null)
    {
        if (hold.Phase == Phase.Waiting) EndInstance(hold, reason, hasFailed: false, leaseEnded: false, time);
        if (hold.Phase is Phase.Waiting or Phase.Stopping) return;
        (hold.Phase, hold.StopReason, hold.RenewableUntil) =
            (Phase.Stopping, reason, time.Now + ((within ?? hold.Record.StopTimeoutMs) * NanosecondsPerMillisecond));
        if (hold.Client is { } client) SendStop(client, hold.Number);
    }

    private void EndInstance(ResourceInstance hold, string reason, bool hasFailed, bool leaseEnded, LeaseClockReading time)
    {
        _instances.Remove(hold);
        Persist();   // a failure is harmless: the next daemon run merely waits for an instance that has already stopped
        _effects.NotifyNode(new KeeperEvent.Stopped(hold.Name, hold.Number, reason, hasFailed, leaseEnded));
        if (_instances.Find(other => other.Name == hold.Name) is { Phase: Phase.Waiting } next) StartInstance(next, time);
    }

    private string? Persist() => _effects.Persist([.. _instances.Where(hold => hold.Phase != Phase.Waiting).Select(hold => hold.Record)]);

    /// <summary>One instance of a resource, from its start command until it has stopped.</summary>
    private sealed class ResourceInstance(ConsumerRecord record)
    {
        public ConsumerRecord Record { get; } = record;

        public string Name => Record.Name;

        public ulong Number => Record.Hold;

        public Phase Phase { get; set; }

        /// <summary>The client that runs this instance, or null if its call was lost.</summary>
        public ResourceServingClient? Client { get; set; }

        /// <summary>The latest expiry time that the client was granted or may have been granted.</summary>
        public long GrantedUntil { get; set; }

        /// <summary>The time after which the client's grant is no longer renewed.</summary>
        public long RenewableUntil { get; set; } = long.MaxValue;

        public string StopReason { get; set; } = "";
    }
}
