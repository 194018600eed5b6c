using System.Collections.Immutable;
using System.Threading.Channels;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.Keeper.Watchdog;
using Membership.KeeperContract;

namespace Membership.Keeper;

/// <summary>The set of resources that this keeper holds. Executes the commands of the active daemon (the last to send hello), reports state changes to it, and persists the state for the next keeper.</summary>
/// <remarks>Thread-safe. <see cref="LetGo"/> does not take the lock, because the lock is held during disk writes, which can be slow.</remarks>
internal sealed partial class Holdings(string stateFile, LeaseWatch lease, ResourceTypes types, Lookout lookout, MachineGuard guard, KeeperLog log)
{
    private const string GroupKind = "membership-";
    private const int NameLengthMax = 64;
    internal static readonly long StopTimeoutMsMax = (long)TimeSpan.FromDays(1).TotalMilliseconds;

    private readonly Lock _gate = new();

    /// <summary>The final state of the last hold of each resource that is not currently held, by resource name.</summary>
    private readonly Dictionary<string, KeptResource> _ended = [];

    /// <summary>The ID of the most recent hold of each known resource, by resource name.</summary>
    private readonly Dictionary<string, ulong> _latest = [];

    private ImmutableArray<Holding> _held = [];   // Immutable, so it can be read without the lock.
    private volatile bool _isAdopting = true;   // True until the previous keeper's resources are in _held.
    private ChannelWriter<KeeperEvent>? _daemon;
    private bool _isVersioned;   // The daemon sent a version, so it understands events added after the first release.
    private TaskCompletionSource? _left;   // Non-null once a permanent shutdown has begun.

    /// <summary>Whether every resource has stopped completely.</summary>
    public bool IsEmpty => _held.IsEmpty;

    /// <summary>Adopts the resources of the previous keeper. Returns when those that the lease no longer covers have stopped or are stuck.</summary>
    /// <exception cref="StartException">The previous keeper held a resource that this version does not support.</exception>
    public async Task AdoptAsync(IReadOnlyList<HoldRecord> records)
    {
        ControlGroup.RemoveAbandoned(GroupKind, [.. records.Select(static record => record.Group)]);
        var adopted = records.Select(Create).ToList();
        await types.AdoptAsync(records);
        lock (_gate)
        {
            foreach (var record in records) _latest[record.Name] = record.Hold;
            foreach (var holding in adopted) Add(holding).Begin(Task.CompletedTask, isAdopted: true);
            _isAdopting = false;
        }

        foreach (var holding in _held.Where(holding => holding.Record.State is HeldState.Stopping)) holding.Stop("stopped on request");
        if (lease.LetGoIfEnded(LetGo)) await Task.WhenAll(_held.Select(static holding => Task.WhenAny(holding.Life, holding.Stuck)));
    }

    /// <summary>Executes a daemon command. Commands other than hello are rejected unless they come from the connection that sent hello last.</summary>
    /// <param name="from">The sender's event channel, which receives the responses and all later events.</param>
    public void Obey(KeeperCommand command, ChannelWriter<KeeperEvent> from)
    {
        lock (_gate)
        {
            if (command is KeeperCommand.Hello hello) Greet(hello, from);
            else if (from != _daemon) from.TryWrite(new KeeperEvent.Rejected("commands are accepted only from the connection that sent hello last"));
            else if (command is KeeperCommand.Start start) Start(start);
            else if (command is KeeperCommand.Stop stop) Stop(stop);
            else if (command is KeeperCommand.Leave) _left?.TrySetResult();
            else if (command is KeeperCommand.Seek seek && _sought.Count < KeeperDirectory.ResourcesMax) _sought.Add(seek);
            else if (command is KeeperCommand.Look look) Look(look.Number);
            else if (command is KeeperCommand.Announce) Announce();
            else if (command is KeeperCommand.Guard order) guard.Obey(order, answer => TellGuarded(answer, from));
        }
    }

    /// <summary>Returns whether a connection belongs to the active daemon, the last one to send hello.</summary>
    public bool Obeys(ChannelWriter<KeeperEvent> from)
    {
        lock (_gate) return from == _daemon;
    }

    /// <summary>Begins a permanent shutdown: asks the daemon to stop the held resources in dependency order, so that they start on other nodes. Completes when nothing remains to be stopped, which lease expiry also achieves.</summary>
    public Task GiveBackAsync()
    {
        lock (_gate)
        {
            _left = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            if (_isVersioned) Tell(new KeeperEvent.Leaving());
            var isOrdered = _daemon is null ? !lease.IsUnlimited : _isVersioned;   // Without a daemon, lease expiry stops everything, unless an operator made the lease unlimited.
            if (IsEmpty || !isOrdered) _left.SetResult();
            return _left.Task;
        }
    }

    /// <summary>Forces all resources to stop immediately because the lease has expired.</summary>
    public void LetGo()
    {
        foreach (var holding in _held) holding.LetGo();
    }

    private void Greet(KeeperCommand.Hello hello, ChannelWriter<KeeperEvent> daemon)
    {
        if (daemon != _daemon) _daemon?.TryComplete();
        (_daemon, _isVersioned, _seen) = (daemon, hello.Version is not null, null);
        log.Say($"node {hello.Node}: daemon connected (incarnation {hello.Boot}{(hello.Version is null ? "" : $", version {hello.Version}")}); resources held: {(IsEmpty ? "none" : string.Join(", ", _held.Select(holding => holding.Record.Name)))}");
        var held = _held.Select(holding => new KeptResource(holding.Record.Name, holding.Record.Hold, holding.Record.State, holding.Reason, holding.LeaseEnded, RecordOf(holding).Exclusive));
        Tell(new KeeperEvent.Holding([.. held, .. _ended.Values], KeeperVersion.Text, guard.ProofMs, Fences: true));
        foreach (var holding in _held) TellTrouble(holding);
        if (_left is not null) Tell(new KeeperEvent.Leaving());
    }

    private void Start(KeeperCommand.Start start)
    {
        if (_held.FirstOrDefault(holding => holding.Record.Hold == start.Hold) is { } same)
        {
            NoteExclusive(same, start.Exclusive);
            if (same.Trouble is not null) TellTrouble(same);
            else if (same.Record.State is HeldState.Running) Tell(new KeeperEvent.Running(start.Name, start.Hold));
            return;
        }

        if (_ended.GetValueOrDefault(start.Name) is { } ended && ended.Hold == start.Hold)
        {
            TellEnd(ended);
            return;
        }

        if (!IsName(start.Name))
        {
            Tell(new KeeperEvent.Stopped(start.Name, start.Hold, $"a resource name must be 1 to {NameLengthMax} characters from a-z, A-Z, 0-9, '-', '_', '.'", Failed: true, LeaseEnded: false));
            return;
        }

        _latest[start.Name] = start.Hold;
        var older = _held.Where(holding => holding.Record.Name == start.Name).ToList();
        foreach (var holding in older) holding.Stop("was replaced by a newer start");
        // Handle any lease expiry first: resources from the expired lease must stop, and the new hold must not be stopped with them.
        lease.LetGoIfEnded(LetGo);
        if (Refusal(start) is { } refusal)
        {
            Refuse(start, refusal, leaseEnded: false);
            return;
        }

        if (lease.IsOver || (start.Breaks is { } breaks && breaks != lease.Breaks))
        {
            Refuse(start, "was not started because this node's lease has expired", leaseEnded: true);
            return;
        }

        Begin(start, older);
    }

    /// <summary>Persists and starts a new hold after its start command has passed validation.</summary>
    /// <param name="start">The daemon's start command.</param>
    /// <param name="older">Earlier holds of the same resource, which must stop first.</param>
    private void Begin(KeeperCommand.Start start, List<Holding> older)
    {
        var group = ControlGroup.TryMake(GroupKind, start.Hold);
        try
        {
            var record = new HoldRecord(start.Name, start.Hold, start.Type, start.Settings, start.StopTimeoutMs, HeldState.Starting, Trace: null, group?.Path, start.Exclusive);
            var holding = Add(Make(record));
            // Persist the hold before starting it, so that the next keeper finds it no matter when this one exits.
            if (!TryRemember(out var reason))
            {
                Remove(holding);
                group?.Remove();
                End(new KeptResource(start.Name, start.Hold, HeldState.Failed, reason, LeaseEnded: false), lacks: true, CanRemember);
                return;
            }

            _ended.Remove(start.Name);
            holding.Begin(Task.WhenAll([.. older.Select(each => each.Life), Task.Delay(_restarts.PauseBefore(start.Name))]), isAdopted: false);
            lease.Wake();
        }
        catch (ResourceException e)
        {
            group?.Remove();
            Refuse(start, e.Message, leaseEnded: false);
        }
    }

    private static bool IsName(string name) =>
        name.Length is > 0 and <= NameLengthMax && name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.');

    private string? Refusal(KeeperCommand.Start start)
    {
        if (start.StopTimeoutMs < 0 || start.StopTimeoutMs > StopTimeoutMsMax) return $"stop_timeout_ms must be between 0 and {StopTimeoutMsMax}";
        return _held.Length >= KeeperDirectory.ResourcesMax ? $"the keeper has reached its limit of {KeeperDirectory.ResourcesMax} resources" : null;
    }

    private void Refuse(KeeperCommand.Start start, string reason, bool leaseEnded) =>
        End(new KeptResource(start.Name, start.Hold, HeldState.Failed, reason, leaseEnded), lacks: false, static () => true);

    private void Stop(KeeperCommand.Stop stop)
    {
        var held = _held.FirstOrDefault(holding => holding.Record.Hold == stop.Hold);
        if (held is not null) held.Stop("stopped on request", stop.StopTimeoutMs);
        else Tell(new KeeperEvent.Stopped(stop.Name, stop.Hold, "is not running on this node", Failed: false, LeaseEnded: false));
    }

    private void Announce()
    {
        foreach (var holding in _held) holding.Announce();
    }

    /// <summary>Sends the watchdog status, but only to the daemon that requested it. Another daemon may not understand the event.</summary>
    private void TellGuarded(KeeperEvent.Guarded answer, ChannelWriter<KeeperEvent> asker)
    {
        lock (_gate)
        {
            if (asker == _daemon) Tell(answer);
        }
    }

    private void Changed(Holding holding)
    {
        lock (_gate)
        {
            var (record, reason) = (holding.Record, holding.Reason);
            if (!holding.IsHeld) Remove(holding);
            if (!TryRemember(out var failure)) log.Say(failure);
            if (holding.Trouble is not null) TellTrouble(holding);
            else if (record.State is HeldState.Running)
            {
                log.Say($"{record.Name}: is running");
                Tell(new KeeperEvent.Running(record.Name, record.Hold));
            }
            else if (!holding.IsHeld) End(new KeptResource(record.Name, record.Hold, record.State, reason, holding.LeaseEnded), holding.LacksMeans, () => holding.IsPossible);
            if (IsEmpty) _left?.TrySetResult();
        }
    }

    private void TellTrouble(Holding holding)
    {
        if (holding.Trouble is not var (kind, reason)) return;
        log.Say($"{holding.Record.Name}: {reason}");
        if (_isVersioned) Tell(new KeeperEvent.Troubled(holding.Record.Name, holding.Record.Hold, kind, reason));
    }

    private void End(KeptResource ended, bool lacks, Func<bool> isPossible)
    {
        log.Say($"{ended.Name}: {ended.Reason}");
        TellEnd(ended);
        if (_latest[ended.Name] != ended.Hold) return;
        if (_ended.Count >= KeeperDirectory.ResourcesMax) Forget(_ended.Keys.First());
        _latest[ended.Name] = ended.Hold;
        _ended[ended.Name] = ended;
        if (ended.State is HeldState.Failed) NoteFailure(ended, lacks, isPossible);
    }

    private void Forget(string name)
    {
        _ended.Remove(name);
        _latest.Remove(name);
        _restarts.Reset(name);
    }

    private void TellEnd(KeptResource ended) =>
        Tell(new KeeperEvent.Stopped(ended.Name, ended.Hold, ended.Reason, ended.State is HeldState.Failed, ended.LeaseEnded));

    /// <summary>Queues an event for the daemon. If the queue is full, the connection is closed; after reconnecting, the daemon gets the current state in <see cref="KeeperEvent.Holding"/>.</summary>
    private void Tell(KeeperEvent told)
    {
        if (_daemon is null || _daemon.TryWrite(told)) return;
        _daemon.TryComplete();
        _daemon = null;
    }

    private Holding Create(HoldRecord record)
    {
        try
        {
            return Make(record);
        }
        catch (ResourceException e)
        {
            throw new StartException(ExitCode.BadState, $"membership-keeper: cannot adopt resource {record.Name} from the previous keeper version: {e.Message}. Start the previous version, or stop the running resources and remove {stateFile}.");
        }
    }

    private Holding Make(HoldRecord record)
    {
        var resource = types.Create(record);
        resource.OnRival(TellRivals);
        return new Holding(record, lease.Breaks, resource, Changed);
    }

    private Holding Add(Holding holding)
    {
        ImmutableInterlocked.Update(ref _held, held => held.Add(holding));
        return holding;
    }

    private void Remove(Holding holding)
    {
        ImmutableInterlocked.Update(ref _held, held => held.Remove(holding));
        _toldLater = _toldLater.Remove(holding.Record.Hold);
    }

    private bool CanRemember()
    {
        lock (_gate) return TryRemember(out _);
    }

    private bool TryRemember(out string failure)
    {
        failure = "";
        try
        {
            HoldFile.Of([.. _held.Select(holding => (RecordOf(holding), holding.Breaks))], lease.Breaks).Write(stateFile);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            failure = $"cannot write the keeper's state file {stateFile}: {e.Message}";
            return false;
        }
    }
}
