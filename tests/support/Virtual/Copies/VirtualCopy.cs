using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Virtual;

/// <summary>
/// A database with synchronous replication on one host, and the keeper's part in driving it, as src/Failover/Keeper/Copies does.
/// </summary>
/// <remarks>
/// The database keeps running while its keeper is frozen or dead. A wider wait set takes effect late, as PostgreSQL's does. A rewind first
/// destroys the log, and only the new identity shows that.
/// </remarks>
internal sealed class VirtualCopy(ReplicatedDatabase database, SimulatedCluster world, SimulatedHost host)
{
    private const long Millisecond = 1_000_000;
    private const long PositionInterval = 3000 * Millisecond;

    private readonly Dictionary<CopyId, int> _flushed = [];   // the log length that each secondary has confirmed to this primary
    private ulong _copyStart;
    private int _keeperGeneration;
    private ulong _promotedUnder;
    private CopyOrder.WaitFor? _effectiveWaitSet;
    private long _waitSetEffectiveAt;
    private CopyOrder.WaitFor? _writtenWaitSet;
    private (VirtualCopy Primary, ulong RoleStart)? _upstream;
    private KeeperMemory _memory = new();
    private (CopyStatus? Status, int Session) _lastSent;

    /// <summary>What the keeper knows. A new keeper process, and a new start of the copy, know nothing.</summary>
    private sealed class KeeperMemory
    {
        public ulong LastOrder { get; set; }

        public bool IsBusy { get; set; }

        public bool IsCopying { get; set; }

        public bool IsDiverged { get; set; }

        public CopyOrder.WaitFor? WaitSet { get; set; }

        public CopyId? Verified { get; set; }

        public ulong FollowedStart { get; set; }

        public bool IsCold { get; set; } = true;

        /// <summary>The length of the primary's log when this copy began to follow it.</summary>
        public int CatchUpGoal { get; set; }

        /// <summary>A length of the log that the whole wait set has, and when it was taken.</summary>
        public (int Length, long At) Secured { get; set; }

        /// <summary>The start of the primary role that has prepared its stop.</summary>
        public ulong PreparedStart { get; set; }

        public CopyId[] Unproved { get; set; } = [];
    }

    public VirtualData Data { get; private set; } = new();

    public SimulatedHost Host => host;

    /// <summary>The replication connections of this host fail until this time, although the ring may work.</summary>
    public long DisconnectedUntil { get; set; }

    public bool IsLagging { get; set; }

    public IReadOnlyList<CopySlot> Slots { get; set; } = [];

    /// <summary>The copy is a primary that has prepared its stop.</summary>
    public bool IsPrepared => IsPrimary && _memory.PreparedStart == _promotedUnder;

    public bool IsPrimary => IsRunning && _promotedUnder != 0 && host.Keeper.Processes.Contains(_promotedUnder);

    /// <summary>The start under which the database runs, or 0.</summary>
    public ulong StartNumber => IsRunning ? _copyStart : 0;

    private bool IsRunning => _copyStart != 0 && host.Keeper.Processes.Contains(_copyStart);

    private CopyId Id => new(host.Id, Data.Identity);

    /// <summary>Returns true if this primary acknowledges no write that the copy on the node lacks.</summary>
    public bool WaitsFor(NodeId node) => _effectiveWaitSet?.Copies.Any(copy => copy.Node == node) == true;

    /// <summary>Erases the data. A database that runs on it crashes.</summary>
    public void Erase()
    {
        Crash();
        Data = new VirtualData();
    }

    /// <summary>Makes the keeper of a primary doubt its wait set, as after a change of the database's settings.</summary>
    public void WithdrawProofs() => _memory.Unproved = [.. _memory.WaitSet?.Copies ?? []];

    public void Crash()
    {
        host.Keeper.SetRunningByHand(ReplicatedDatabase.Name, isRunning: false);
        host.Keeper.KillProcess(ReplicatedDatabase.GetCopyName(host.Id));
        host.Keeper.Processes.Remove(_copyStart);
    }

    /// <summary>Lets the database accept a write, replicate and acknowledge, and lets the keeper observe it.</summary>
    public void Tick()
    {
        NoticeRestarts();
        if (IsPrimary)
        {
            if (world.Now >= _waitSetEffectiveAt) _effectiveWaitSet = _writtenWaitSet;
            Data.Log.Add(database.NextWrite());
            foreach (var secondary in ListStreaming()) Replicate(secondary);
            Acknowledge();
            if (_memory.WaitSet is { } wait && world.Now - _memory.Secured.At >= PositionInterval)
                _memory.Secured = (CountFlushedBy(wait), world.Now);
        }

        SendStatus();
    }

    public void OnOrder(KeeperCommand.OrderCopy order)
    {
        NoticeRestarts();
        if (order.StartNumber != _copyStart || !IsRunning) return;
        world.WriteTraceLine(host, $"copy gets order {order} {string.Join(' ', order.WaitSet?.Copies ?? [])}");
        (_memory.LastOrder, _memory.IsBusy, _memory.Verified) = (order.Number, true, null);
        database.OnStep();
        Later(() => CarryOut(order));
    }

    private void CarryOut(KeeperCommand.OrderCopy order)
    {
        switch (order)
        {
            case { Action: CopyAction.Claim } when !IsPrimary:
                database.OnClaim(this, order.Branch);
                (Data.Branch, Data.Identity, _upstream, _memory.IsDiverged) = (order.Branch, database.NextIdentity(), null, false);
                break;
            case { Action: CopyAction.Promote } when order.RoleStart == RoleStart && order.Copy?.Identity == Data.Identity && !IsPrimary:
                if (!Data.Replay())
                {
                    Data.Identity = database.NextIdentity();
                    break;
                }

                (_promotedUnder, _upstream, _writtenWaitSet, _effectiveWaitSet, _memory.WaitSet) =
                    (order.RoleStart, null, null, null, null);
                Data.BeginTimeline(order.RoleStart, _memory.IsCold);
                _flushed.Clear();
                _memory.Secured = default;
                break;
            case { Action: CopyAction.WaitFor, WaitSet: { } wait } when order.RoleStart == RoleStart && IsPrimary:
                ApplyWaitSet(new CopyOrder.WaitFor(order.RoleStart, [.. wait.Copies.Select(ToId)], wait.MayAcknowledgeAlone));
                break;
            case { Action: CopyAction.Prepare }:
                _memory.PreparedStart = order.RoleStart;
                break;
            case { Action: CopyAction.Verify, Copy: { } copy } when IsPrimary:
                Verify(ToId(copy), flushedThrough: null);
                return;
            case { Action: CopyAction.Resume or CopyAction.Follow or CopyAction.Rebuild, Copy: { } primary } when !IsPrimary:
                Follow(database.GetCopy(ToId(primary).Node), order);
                return;
            default: break;
        }

        Finish();
    }

    private static CopyId ToId(CopyReference copy) => new(new NodeId((ushort)copy.Node), copy.Identity);

    private void ApplyWaitSet(CopyOrder.WaitFor wait)
    {
        // A primary that is open already may get a late order after its successor has opened. What it acknowledges is checked then.
        if (_writtenWaitSet is null) database.CheckHasAllWrites(this, "opens");
        Data.IsPromoting = false;
        var isWider = _effectiveWaitSet is { } before && wait.Copies.Except(before.Copies).Any();
        (_writtenWaitSet, _memory.WaitSet, _memory.Unproved) = (wait, wait, [.. _memory.Unproved.Intersect(wait.Copies)]);
        _waitSetEffectiveAt = world.Now + (isWider ? database.DrawDelay() : 0);
        if (!isWider) _effectiveWaitSet = wait;
        host.Keeper.CompleteStart(ReplicatedDatabase.Name, wait.RoleStart);
    }

    /// <param name="flushedThrough">The end of the log when the wait set was seen to act; null until then.</param>
    private void Verify(CopyId copy, int? flushedThrough)
    {
        var isStreaming = IsPrimary && ListStreaming().Any(secondary => secondary.Id == copy);
        if (isStreaming && _flushed.GetValueOrDefault(copy) >= flushedThrough) _memory.Verified = copy;
        if (!isStreaming || _memory.Verified is not null)
        {
            Finish();
            return;
        }

        flushedThrough ??= _effectiveWaitSet == _writtenWaitSet ? Data.Log.Count : null;
        Later(() => Verify(copy, flushedThrough));
    }

    private void Follow(VirtualCopy primary, KeeperCommand.OrderCopy order)
    {
        (_upstream, _memory.FollowedStart, _memory.IsCopying) = (null, order.RoleStart, false);
        _memory.CatchUpGoal = primary.Data.Log.Count;
        var keepsData = order.Action != CopyAction.Rebuild && Data.Branch != 0;
        if (!CanReach(primary, order.RoleStart))
        {
            Later(Finish, 300 * Millisecond);
        }
        else if (keepsData && primary.Data.Includes(Data.Log))
        {
            if (Data.Branch != order.Branch) (Data.Branch, Data.Identity) = (order.Branch, database.NextIdentity());
            (_upstream, _memory.IsDiverged) = ((primary, order.RoleStart), false);
            Finish();
        }
        else if (keepsData && (Data.Branch != order.Branch || Data.MayHaveWritesLostBy(primary.Data)))
        {
            _memory.IsDiverged = true;
            Later(Finish, 3000 * Millisecond);
        }
        else
        {
            if (order.Action != CopyAction.Rebuild) database.CheckRewind(this, primary);
            Data.Identity = database.NextIdentity();
            Data.Log.Clear();
            (Data.Branch, _memory.IsCopying) = (order.Branch, true);
            (Data.Timelines, Data.IsPromoting, _memory.IsDiverged) = ([], false, false);
            database.OnStep();
            Later(() =>
            {
                if (CanReach(primary, order.RoleStart)) _upstream = (primary, order.RoleStart);
                Finish();
            });
        }
    }

    private ulong RoleStart => host.Keeper.FindActiveRun(ReplicatedDatabase.Name);

    private bool CanReach(VirtualCopy primary, ulong roleStart) =>
        primary.IsPrimary && primary._promotedUnder == roleStart && primary._writtenWaitSet is not null
        && world.Now >= Math.Max(DisconnectedUntil, primary.DisconnectedUntil)
        && !world.Network.IsBlocked(host.NodeIndex, primary.Host.NodeIndex)
        && !world.Network.IsBlocked(primary.Host.NodeIndex, host.NodeIndex);

    private bool IsStreaming => IsRunning && _upstream is var (primary, roleStart) && CanReach(primary, roleStart);

    private IEnumerable<VirtualCopy> ListStreaming() => database.Copies.Where(copy => copy._upstream?.Primary == this && copy.IsStreaming);

    private void Replicate(VirtualCopy secondary)
    {
        var log = secondary.Data.Log;
        if (database.IsReplicationLate()) return;
        log.AddRange(Data.Log.Skip(log.Count));
        (secondary.Data.Timelines, secondary.Data.IsPromoting) = (Data.Timelines, false);
        _flushed[secondary.Id] = log.Count;
    }

    private void Acknowledge()
    {
        if (_effectiveWaitSet is not { } wait || (wait.Copies.Count == 0 && !wait.MayAcknowledgeAlone)) return;
        database.OnAcknowledged(this, CountFlushedBy(wait));
    }

    private int CountFlushedBy(CopyOrder.WaitFor wait) =>
        wait.Copies.Select(copy => _flushed.GetValueOrDefault(copy)).Append(Data.Log.Count).Min();

    private void Finish()
    {
        (_memory.IsBusy, _memory.IsCopying) = (false, false);
        database.OnStep();
        SendStatus();
    }

    /// <summary>Continues the current order after a delay, unless it has been cancelled by then.</summary>
    private void Later(Action action, long? delay = null)
    {
        var (memory, order) = (_memory, _memory.LastOrder);
        host.Keeper.RunWhenAwake(delay ?? database.DrawDelay(), () =>
        {
            NoticeRestarts();
            if (memory == _memory && order == memory.LastOrder && IsRunning) action();
        });
    }

    private void NoticeRestarts()
    {
        var start = host.Keeper.Processes.Find(ReplicatedDatabase.GetCopyName(host.Id))?.StartNumber ?? 0;
        if (start != _copyStart || (_promotedUnder != 0 && !IsPrimary))
        {
            // A demotion restarts the database too.
            (_promotedUnder, _upstream, _memory.IsCold) = (0, null, true);
            Data.Replay();
        }

        if (start != _copyStart || _keeperGeneration != host.Keeper.Generation) (_memory, _lastSent) = (new KeeperMemory(), default);
        (_copyStart, _keeperGeneration) = (start, host.Keeper.Generation);
    }

    private void SendStatus()
    {
        if (!IsRunning || host.Keeper.IsUnavailable || host.AnsweredKeeperSession is not { } session) return;
        var state = IsPrimary ? CopyState.Primary
            : _memory.IsCopying ? CopyState.Copying
            : IsStreaming ? CopyState.Following
            : Data.Branch == 0 ? CopyState.Empty
            : _memory.IsDiverged ? CopyState.Diverged
            : CopyState.Idle;
        _memory.IsCold &= !IsPrimary && !(IsStreaming && Data.Log.Count >= _memory.CatchUpGoal);
        int? length = IsPrimary ? _memory.Secured.Length : state is CopyState.Idle or CopyState.Diverged ? Data.Log.Count : null;
        var timeline = (uint)Data.Timelines.Count(each => each.Start < length);
        var report = new CopyReport(ReplicatedDatabase.Name, _copyStart, state)
        {
            Identity = Data.Identity,
            Branch = Data.Branch,
            IsUsable = Data.Branch != 0,
            Conditions = _memory.IsCold ? CopyConditions.Cold : CopyConditions.None,
            Switchover = new(IsLagging, NeedsPreparation: IsPrimary && !IsPrepared, Slots),
            Position = length is { } offset ? new CopyPosition(1, timeline, (ulong)offset, !IsPrimary && !Data.IsPromoting) : null,
        };
        ConnectedCopy[] connected = IsPrimary
            ? [.. ListStreaming().Select(static each => new ConnectedCopy(each.Host.Id, each.Data.Identity, true))]
            : [];
        var status = new CopyStatus(report, _memory.LastOrder, _memory.IsBusy)
        {
            RoleStart = RoleStart,
            IsPromoted = IsPrimary,
            WaitSet = IsPrimary ? _memory.WaitSet : null,
            Verified = _memory.Verified,
            Connected = _lastSent.Status?.Connected is { } before && before.SequenceEqual(connected) ? before : connected,
            Unproved = _memory.Unproved,
            FollowedStart = _memory.FollowedStart,
        };
        if (_lastSent == (status, session)) return;
        _lastSent = (status, session);
        host.DeliverCopyStatus(session, status);
    }
}
