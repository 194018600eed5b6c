using System.Globalization;
using System.Runtime.CompilerServices;
using Membership.Explorer;
using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <summary>One iteration of a cluster suite. Holds the simulated cluster, its pending events and the suite's scripted actions, and lets the explorer choose their order.</summary>
/// <remarks>
/// Each step is one choice: a datagram arrives, a timer fires, a disk write completes, or a scripted action runs (a crash, a partition, a message). Any pending
/// event that is due within <see cref="Window"/> of the earliest may run next, which bounds how far an event is delayed. The invariants are checked after every
/// step, and <see cref="Settle"/> checks the final state.
/// </remarks>
internal sealed partial class Play
{
    /// <summary>The maximum number of pending events that the explorer can choose from in one step. If more are eligible, the earliest are offered.</summary>
    public const int EnabledMax = 16;

    private const int FirstDeed = 1 << 24;

    private readonly IExploration _exploration;
    private readonly Pending _pending;
    private readonly List<Deed> _deeds = [];
    private readonly Dictionary<string, int> _done = [];
    private readonly int[] _places = new int[EnabledMax];
    private readonly int[] _ids = new int[EnabledMax + DeedsMax];
    private readonly int[] _where = new int[EnabledMax + DeedsMax];

    /// <summary>The maximum number of scripted actions in one iteration.</summary>
    public const int DeedsMax = 32;

    public Play(IExploration exploration, Start start)
    {
        (_exploration, World, _pending) = (exploration, start.World, start.Pending);
        Cuts = new bool[World.Hosts.Count, World.Hosts.Count];
        foreach (var from in World.Hosts)
        {
            foreach (var to in World.Hosts) Cuts[from.Position, to.Position] = World.Network.IsCut(from.Position, to.Position, 0);
        }
        if (exploration.IsTold) World.TraceSink = exploration.Tell;
        World.Network.Drops = OnSent;
    }

    public World World { get; }

    /// <summary>The number of steps explored so far.</summary>
    public int Steps { get; private set; }

    /// <summary>The number of events that ran in time order, without a choice by the explorer.</summary>
    public int StepsOfSettling { get; private set; }

    /// <summary>The reordering window in nanoseconds. An event may run first if it is due at most this much later than the earliest pending event.</summary>
    public long Window { get; set; } = 12_000_000;

    /// <summary>An additional, suite-specific check that runs after each step.</summary>
    public Action? AfterEachStep { get; set; }

    /// <summary>How many times each offered action ran and each planned datagram loss occurred. A count of 0 means that it was planned but never happened.</summary>
    public IReadOnlyDictionary<string, int> Done => _done;

    public IReadOnlyList<Host> Hosts => World.Hosts;

    /// <summary>Lets the explorer choose an integer from 0 to <paramref name="end"/> - 1.</summary>
    public int Choose(int end) => end == 1 ? 0 : _exploration.NextInteger(end);

    public bool Choose() => _exploration.NextBoolean();

    /// <summary>Lets the explorer choose a host.</summary>
    public Host ChooseHost() => Hosts[Choose(Hosts.Count)];

    public void Assert(bool condition, string message) => _exploration.Assert(condition, message);

    /// <summary>Registers an action that the explorer may run at most once. While it is enabled, it competes with the pending events at each step.</summary>
    /// <param name="place">The position of the affected host, or the number of hosts if the action affects the network.</param>
    /// <param name="deed">The action to run.</param>
    /// <param name="fromStep">The first step at which the action is enabled.</param>
    /// <param name="when">A condition that must hold for the action to be enabled.</param>
    /// <param name="name">The action's key in <see cref="Done"/>. Defaults to the action's source text.</param>
    public void Offer(int place, Action deed, int fromStep = 0, Func<bool>? when = null, [CallerArgumentExpression(nameof(deed))] string name = "")
    {
        if (_deeds.Count == DeedsMax) throw new InvalidOperationException($"a suite may offer at most {DeedsMax} actions");
        _done.TryAdd(name, 0);
        _deeds.Add(new Deed(FirstDeed + _deeds.Count, place, deed, fromStep, when, name));
    }

    /// <summary>Runs an action immediately, without a choice by the explorer. Used by scenarios that vary the timing of their actions but not the order.</summary>
    public void DoNow(Action deed, [CallerArgumentExpression(nameof(deed))] string name = "")
    {
        _done[name] = _done.GetValueOrDefault(name) + 1;
        Guarded(deed);
    }

    /// <summary>Lets the explorer run the given number of steps. Stops early if no event or action is left.</summary>
    public void Explore(int steps)
    {
        for (var end = Steps + steps; Steps < end; Steps++)
        {
            var pending = Enabled();
            var deeds = 0;
            for (var i = 0; i < pending; i++)
            {
                ref readonly var due = ref _pending[_places[i]];
                (_ids[i], _where[i]) = ((int)due.Tie, due.Node);
            }
            foreach (var deed in _deeds)
            {
                if (deed.IsDone || deed.FromStep > Steps || deed.When?.Invoke() == false) continue;
                (_ids[pending + deeds], _where[pending + deeds]) = (deed.Id, deed.Place);
                deeds++;
            }
            if (pending + deeds == 0)
            {
                if (!GoToNextDeed(end)) return;
                continue;
            }
            var chosen = _exploration.PickNext(_ids.AsSpan(0, pending + deeds), _where.AsSpan(0, pending + deeds));
            if (chosen < pending) Do(_pending.Take(_places[chosen]));
            else Do(_deeds[_ids[chosen] - FirstDeed]);
            _exploration.Observe(Fingerprint());
        }
    }

    /// <summary>Skips ahead to the step at which the next action becomes enabled. Called when nothing is enabled. Returns false if there is no such step before <paramref name="end"/>.</summary>
    private bool GoToNextDeed(int end)
    {
        var next = int.MaxValue;
        foreach (var deed in _deeds)
        {
            if (!deed.IsDone && deed.FromStep > Steps && deed.FromStep < next) next = deed.FromStep;
        }
        if (next >= end) return false;
        Steps = next - 1;
        return true;
    }

    /// <summary>Collects the indexes of the events that may run next, sorted by due time and then by tie-breaker, and returns their count. Discards events that would no longer have any effect.</summary>
    private int Enabled()
    {
        var earliest = long.MaxValue;
        for (var i = _pending.Count - 1; i >= 0; i--)
        {
            if (World.IsVoid(_pending[i])) _pending.Take(i);
            else earliest = Math.Min(earliest, _pending[i].At);
        }
        var horizon = earliest > long.MaxValue - Window ? long.MaxValue : earliest + Window;
        var count = 0;
        for (var i = 0; i < _pending.Count; i++)
        {
            if (_pending[i].At > horizon) continue;
            var place = count;
            while (place > 0 && Pending.IsBefore(_pending[i], _pending[_places[place - 1]])) place--;
            if (place == EnabledMax) continue;
            if (count < EnabledMax) count++;
            for (var later = count - 1; later > place; later--) _places[later] = _places[later - 1];
            _places[place] = i;
        }
        return count;
    }

    private void Do(Deed deed)
    {
        deed.IsDone = true;
        _done[deed.Name]++;
        Guarded(deed.Do);
    }

    private void Do(Due due)
    {
        try
        {
            World.Do(due);
        }
        catch (Exception thrown)
        {
            Fail(thrown);
        }
        Judge();
    }

    private void Guarded(Action deed)
    {
        try
        {
            deed();
        }
        catch (Exception thrown) when (IsOfProduct(thrown))
        {
            Fail(thrown);
        }
        Judge();
    }

    /// <summary>Fails the iteration if an invariant was violated since the last step.</summary>
    private void Judge()
    {
        AfterEachStep?.Invoke();
        if (World.History.Violations.Count == 0) return;
        var first = World.History.Violations[0];
        _exploration.Assert(false, $"{first.Id}: {first.Sentence}");
    }

    /// <summary>Fails the iteration because of an exception. A node must never throw, whatever its input.</summary>
    private void Fail(Exception thrown) => _exploration.Assert(false, thrown switch
    {
        PromiseBrokenException broken => $"{broken.Id}: {broken.Message}",
        _ => string.Create(CultureInfo.InvariantCulture, $"{thrown.GetType().Name}: {thrown.Message}{Where(thrown)}"),
    });

    private static bool IsOfProduct(Exception thrown) => thrown is Links.InvariantBrokenException or PromiseBrokenException or LivelockException;

    private static string Where(Exception thrown) =>
        thrown.StackTrace is { } stack ? $" ({stack.Split('\n')[0].Trim().Split(" in ")[0]})" : "";

    /// <summary>A scripted action that a suite has offered to the explorer.</summary>
    private sealed class Deed(int id, int place, Action @do, int fromStep, Func<bool>? when, string name)
    {
        public int Id { get; } = id;

        public int Place { get; } = place;

        public Action Do { get; } = @do;

        public int FromStep { get; } = fromStep;

        public Func<bool>? When { get; } = when;

        public string Name { get; } = name;

        public bool IsDone { get; set; }
    }
}
