using System.Globalization;
using System.Runtime.CompilerServices;
using Membership.Explorer;
using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <summary>
/// One iteration of a cluster suite. Holds the simulated cluster, its pending events and the suite's scripted actions, and lets the
/// explorer choose their order.
/// </summary>
/// <remarks>
/// Each step is one choice: a datagram arrives, a timer fires, a disk write completes, or a scripted action runs (a crash, a partition, a
/// message). Any pending event that is due within <see cref="ReorderWindowNs"/> of the earliest may run next, which bounds how far an event
/// is delayed. The invariants are checked after every step, and <see cref="HealAndAwaitConvergence"/> checks the final state.
/// </remarks>
internal sealed partial class ClusterIteration
{
    /// <summary>
    /// The maximum number of pending events that the explorer can choose from in one step. If more are eligible, the earliest are offered.
    /// </summary>
    public const int EnabledEventsMax = 16;

    private const int FirstActionId = 1 << 24;

    private readonly IExploration _exploration;
    private readonly PendingEvents _pending;
    private readonly List<ScriptedAction> _actions = [];
    private readonly Dictionary<string, int> _actionCounts = [];
    private readonly int[] _enabledIndexes = new int[EnabledEventsMax];
    private readonly int[] _ids = new int[EnabledEventsMax + ActionsMax];
    private readonly int[] _hostPositions = new int[EnabledEventsMax + ActionsMax];

    /// <summary>The maximum number of scripted actions in one iteration.</summary>
    public const int ActionsMax = 32;

    public ClusterIteration(IExploration exploration, InitialClusterState initialState)
    {
        (_exploration, World, _pending) = (exploration, initialState.World, initialState.Pending);
        BlockedPaths = new bool[World.Hosts.Count, World.Hosts.Count];
        foreach (var from in World.Hosts)
        {
            foreach (var to in World.Hosts)
                BlockedPaths[from.NodeIndex, to.NodeIndex] = World.Network.IsBlocked(from.NodeIndex, to.NodeIndex, 0);
        }
        if (exploration.IsLogging) World.TraceSink = exploration.Log;
        World.Network.DropFilter = ShouldDrop;
    }

    public SimulatedCluster World { get; }

    /// <summary>The number of steps explored so far.</summary>
    public int ExploredStepCount { get; private set; }

    /// <summary>The number of events that ran in time order, without a choice by the explorer.</summary>
    public int UnexploredStepCount { get; private set; }

    /// <summary>
    /// The reordering window in nanoseconds. An event may run first if it is due at most this much later than the earliest pending event.
    /// </summary>
    public long ReorderWindowNs { get; set; } = 12_000_000;

    /// <summary>An additional, suite-specific check that runs after each step.</summary>
    public Action? AfterEachStep { get; set; }

    /// <summary>
    /// How many times each offered action ran and each planned datagram loss occurred. A count of 0 means that it was planned but never
    /// happened.
    /// </summary>
    public IReadOnlyDictionary<string, int> ActionCounts => _actionCounts;

    public IReadOnlyList<SimulatedHost> Hosts => World.Hosts;

    /// <summary>Lets the explorer choose an integer from 0 to <paramref name="end"/> - 1.</summary>
    public int Choose(int end) => end == 1 ? 0 : _exploration.NextInteger(end);

    public bool Choose() => _exploration.NextBoolean();

    /// <summary>Lets the explorer choose a host.</summary>
    public SimulatedHost ChooseHost() => Hosts[Choose(Hosts.Count)];

    public void Assert(bool condition, string message) => _exploration.Assert(condition, message);

    /// <summary>
    /// Registers an action that the explorer may run at most once. While it is enabled, it competes with the pending events at each step.
    /// </summary>
    /// <param name="hostPosition">The position of the affected host, or the number of hosts if the action affects the network.</param>
    /// <param name="action">The action to run.</param>
    /// <param name="fromStep">The first step at which the action is enabled.</param>
    /// <param name="when">A condition that must hold for the action to be enabled.</param>
    /// <param name="name">The action's key in <see cref="ActionCounts"/>. Defaults to the action's source text.</param>
    public void OfferAction(
        int hostPosition,
        Action action,
        int fromStep = 0,
        Func<bool>? when = null,
        [CallerArgumentExpression(nameof(action))] string name = "")
    {
        if (_actions.Count == ActionsMax) throw new InvalidOperationException($"a suite may offer at most {ActionsMax} actions");
        _actionCounts.TryAdd(name, 0);
        _actions.Add(new ScriptedAction(FirstActionId + _actions.Count, hostPosition, action, fromStep, when, name));
    }

    /// <summary>
    /// Runs an action immediately, without a choice by the explorer. Used by scenarios that vary the timing of their actions but not the
    /// order.
    /// </summary>
    public void RunNow(Action action, [CallerArgumentExpression(nameof(action))] string name = "")
    {
        _actionCounts[name] = _actionCounts.GetValueOrDefault(name) + 1;
        RunAndCheckInvariants(action);
    }

    /// <summary>Lets the explorer run the given number of steps. Stops early if no event or action is left.</summary>
    public void Explore(int steps)
    {
        for (var end = ExploredStepCount + steps; ExploredStepCount < end; ExploredStepCount++)
        {
            var pending = CollectEnabledEvents();
            var actionCount = 0;
            for (var i = 0; i < pending; i++)
            {
                ref readonly var due = ref _pending[_enabledIndexes[i]];
                (_ids[i], _hostPositions[i]) = ((int)due.TieBreaker, due.Node);
            }
            foreach (var action in _actions)
            {
                if (action.IsDone || action.FromStep > ExploredStepCount || action.Precondition?.Invoke() == false) continue;
                (_ids[pending + actionCount], _hostPositions[pending + actionCount]) = (action.Id, action.HostPosition);
                actionCount++;
            }
            if (pending + actionCount == 0)
            {
                if (!SkipToNextAction(end)) return;
                continue;
            }
            var chosen = _exploration.PickNext(_ids.AsSpan(0, pending + actionCount), _hostPositions.AsSpan(0, pending + actionCount));
            if (chosen < pending) RunEvent(_pending.RemoveAt(_enabledIndexes[chosen]));
            else RunAction(_actions[_ids[chosen] - FirstActionId]);
            _exploration.Observe(HashClusterState());
        }
    }

    /// <summary>
    /// Skips ahead to the step at which the next action becomes enabled. Called when nothing is enabled. Returns false if there is no such
    /// step before <paramref name="end"/>.
    /// </summary>
    private bool SkipToNextAction(int end)
    {
        var next = int.MaxValue;
        foreach (var action in _actions)
        {
            if (!action.IsDone && action.FromStep > ExploredStepCount && action.FromStep < next) next = action.FromStep;
        }
        if (next >= end) return false;
        ExploredStepCount = next - 1;
        return true;
    }

    /// <summary>
    /// Collects the indexes of the events that may run next, sorted by due time and then by tie-breaker, and returns their count. Discards
    /// events that would no longer have any effect.
    /// </summary>
    private int CollectEnabledEvents()
    {
        var earliest = long.MaxValue;
        for (var i = _pending.Count - 1; i >= 0; i--)
        {
            if (World.IsEventObsolete(_pending[i])) _pending.RemoveAt(i);
            else earliest = Math.Min(earliest, _pending[i].At);
        }
        var horizon = earliest > long.MaxValue - ReorderWindowNs ? long.MaxValue : earliest + ReorderWindowNs;
        var count = 0;
        for (var i = 0; i < _pending.Count; i++)
        {
            if (_pending[i].At > horizon) continue;
            var slot = count;
            while (slot > 0 && PendingEvents.IsBefore(_pending[i], _pending[_enabledIndexes[slot - 1]])) slot--;
            if (slot == EnabledEventsMax) continue;
            if (count < EnabledEventsMax) count++;
            for (var later = count - 1; later > slot; later--) _enabledIndexes[later] = _enabledIndexes[later - 1];
            _enabledIndexes[slot] = i;
        }
        return count;
    }

    private void RunAction(ScriptedAction action)
    {
        action.IsDone = true;
        _actionCounts[action.Name]++;
        RunAndCheckInvariants(action.Body);
    }

    private void RunEvent(ScheduledEvent due)
    {
        try
        {
            World.ProcessEvent(due);
        }
        catch (Exception thrown)
        {
            FailIteration(thrown);
        }
        CheckInvariants();
    }

    private void RunAndCheckInvariants(Action action)
    {
        try
        {
            action();
        }
        catch (Exception thrown) when (IsProductFailure(thrown))
        {
            FailIteration(thrown);
        }
        CheckInvariants();
    }

    /// <summary>Fails the iteration if an invariant was violated since the last step.</summary>
    private void CheckInvariants()
    {
        AfterEachStep?.Invoke();
        if (World.History.Violations.Count == 0) return;
        var first = World.History.Violations[0];
        _exploration.Assert(false, $"{first.Id}: {first.Description}");
    }

    /// <summary>Fails the iteration because of an exception. A node must never throw, whatever its input.</summary>
    private void FailIteration(Exception thrown) => _exploration.Assert(false, thrown switch
    {
        InvariantViolationException broken => $"{broken.Id}: {broken.Message}",
        _ => string.Create(CultureInfo.InvariantCulture, $"{thrown.GetType().Name}: {thrown.Message}{FormatThrowSite(thrown)}"),
    });

    private static bool IsProductFailure(Exception thrown) =>
        thrown is Links.InvariantBrokenException or InvariantViolationException or LivelockException;

    private static string FormatThrowSite(Exception thrown) =>
        thrown.StackTrace is { } stack ? $" ({stack.Split('\n')[0].Trim().Split(" in ")[0]})" : "";

    /// <summary>A scripted action that a suite has offered to the explorer.</summary>
    private sealed class ScriptedAction(int id, int hostPosition, Action @do, int fromStep, Func<bool>? when, string name)
    {
        public int Id { get; } = id;

        public int HostPosition { get; } = hostPosition;

        public Action Body { get; } = @do;

        public int FromStep { get; } = fromStep;

        public Func<bool>? Precondition { get; } = when;

        public string Name { get; } = name;

        public bool IsDone { get; set; }
    }
}
