using System.Collections.Concurrent;
using Google.Protobuf;
using Membership.Links;
using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>The cluster-wide problem list. It merges locally detected problems with the other members' reports, and tracks how long each has lasted and which are hidden.</summary>
/// <remarks>Thread-safe. The members that the ring thread calls never block.</remarks>
/// <param name="self">The id of the local node.</param>
/// <param name="time">The clock that measures how long problems have lasted.</param>
internal sealed class ProblemBook(NodeId self, TimeProvider time)
{
    /// <summary>The maximum number of problems a node reports. The most severe are kept.</summary>
    public const int ToldMax = 64;

    /// <summary>A wall-clock adjustment of at least this size triggers a new report, so that the other members see the new time.</summary>
    private static readonly TimeSpan ClockStep = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly HiddenProblems _hidden = new();
    private readonly Dictionary<string, long> _since = [];   // by problem id: when this node first detected it
    private readonly Dictionary<NodeId, ToldProblems> _told = [];
    private readonly ConcurrentDictionary<NodeId, (byte[] Report, long At, DateTimeOffset Clock)> _heard = [];   // each member's latest report that has not been parsed yet
    private readonly long _start = time.GetTimestamp();
    private IReadOnlyCollection<NodeId> _members = [];
    private IReadOnlyList<V1.Problem> _list = [];   // copy-on-write: a published list is never modified
    private bool _mustTell = true;
    private bool _hasChanged;
    private int _changes;
    private string _toldLast = "";
    private DateTimeOffset _toldClock;

    /// <summary>The current problems, most severe first.</summary>
    public IReadOnlyList<V1.Problem> List => Volatile.Read(ref _list);

    /// <summary>The entries for hidden problems, to be saved for the next daemon run.</summary>
    public IReadOnlyList<HiddenProblem> Hidden
    {
        get
        {
            lock (_gate) return [.. _hidden.Words];
        }
    }

    /// <summary>How far each other member's clock is ahead of the local clock, according to its latest report.</summary>
    public IReadOnlyDictionary<NodeId, TimeSpan> Clocks
    {
        get
        {
            lock (_gate) return _told.Where(static told => told.Value.ClockAhead is not null).ToDictionary(static told => told.Key, static told => told.Value.ClockAhead!.Value);
        }
    }

    /// <summary>Signals that the cluster state has changed and problems must be evaluated again. Called on the ring thread.</summary>
    public void Changed()
    {
        Volatile.Write(ref _hasChanged, true);
        Interlocked.Increment(ref _changes);
    }

    /// <summary>The number of changes signalled so far.</summary>
    public int Changes => Volatile.Read(ref _changes);

    /// <summary>Returns true if a change was signalled since the last call, and resets the flag.</summary>
    public bool TakeChange() => Interlocked.Exchange(ref _hasChanged, false);

    /// <summary>Sets the current members and schedules a new report, because joining nodes have not seen earlier ones. Called on the ring thread.</summary>
    public void MembersAre(IReadOnlyCollection<NodeId> members)
    {
        Changed();
        Volatile.Write(ref _members, members);
        Volatile.Write(ref _mustTell, true);
    }

    /// <summary>Stores a member's problem report for later parsing. Called on the ring thread.</summary>
    public void Told(NodeId from, byte[] report)
    {
        _heard[from] = (report, time.GetTimestamp(), time.GetUtcNow());
        Changed();
    }

    /// <summary>Restores the hidden problems that an earlier daemon run saved.</summary>
    public void Remember(IEnumerable<HiddenProblem> words)
    {
        lock (_gate)
        {
            foreach (var word in words) _hidden.Take(word);
        }
    }

    /// <summary>Hides a problem for the given duration; a duration of zero shows it again. Returns null if there is no such problem.</summary>
    public V1.Problem? Hide(string id, TimeSpan length)
    {
        lock (_gate)
        {
            if (_list.FirstOrDefault(each => each.Id == id)?.Clone() is not { } found) return null;
            _hidden.Say(id, length, time.GetUtcNow());
            Volatile.Write(ref _mustTell, true);
            Changed();
            found.HiddenMs = (long)length.TotalMilliseconds;
            Volatile.Write(ref _list, [.. _list.Select(each => each.Id == id ? found : each)]);
            return found;
        }
    }

    /// <summary>Rebuilds the list from the locally detected problems and the members' latest reports.</summary>
    public IReadOnlyList<V1.Problem> Update(IReadOnlyCollection<Problem> judged)
    {
        lock (_gate)
        {
            Read();
            var now = time.GetUtcNow();
            var all = judged.ToDictionary(static problem => problem.Id, problem => new Voice(Shown(problem), self, problem.IsOwn));
            foreach (var (node, told) in _told)
            {
                foreach (var problem in told.Problems) Add(all, node, problem, time.GetElapsedTime(told.At));
            }

            foreach (var over in _since.Keys.Where(id => !all.ContainsKey(id)).ToList()) _since.Remove(over);
            _hidden.Forget(now);
            foreach (var (id, voice) in all) voice.Problem.HiddenMs = (long)_hidden.Left(id, now).TotalMilliseconds;
            Volatile.Write(ref _list, [.. all.Values.Select(static voice => voice.Problem)
                .OrderBy(static problem => problem.HiddenMs > 0).ThenByDescending(static problem => problem.Level).ThenByDescending(static problem => problem.SinceMs).ThenBy(static problem => problem.Id, StringComparer.Ordinal)]);
            return _list;
        }
    }

    /// <summary>Builds the report for the other members, or returns null if they are up to date. A message in which only digits changed does not trigger a new report.</summary>
    public byte[]? Report(IEnumerable<Problem> judged)
    {
        lock (_gate)
        {
            var own = judged.Where(static problem => problem.IsOwn).OrderByDescending(static problem => problem.Level).Take(ToldMax).Select(Shown).ToList();
            var now = string.Join('\n', own.Select(static problem => $"{problem.Id} {problem.Level} {string.Concat(problem.Text.Where(static each => !char.IsAsciiDigit(each)))}"));
            var clock = time.GetUtcNow() - time.GetElapsedTime(_start);   // constant unless the wall clock is adjusted
            if (!Volatile.Read(ref _mustTell) && now == _toldLast && (clock - _toldClock).Duration() < ClockStep) return null;
            Volatile.Write(ref _mustTell, false);
            (_toldLast, _toldClock) = (now, clock);
            return new ProblemReport { Problems = { own }, Hidden = { _hidden.Words }, UnixMs = time.GetUtcNow().ToUnixTimeMilliseconds() }.ToByteArray();
        }
    }

    /// <summary>Schedules another attempt after a report could not be sent.</summary>
    /// <param name="isSoon">True to retry promptly, because the ring is only re-forming. False if older members prevent reports, which may last for days.</param>
    public void TellAgain(bool isSoon)
    {
        Volatile.Write(ref _mustTell, true);
        if (isSoon) Changed();
    }

    /// <summary>Parses the reports that the ring thread has stored, and drops those of nodes that have left.</summary>
    private void Read()
    {
        foreach (var node in _heard.Keys)
        {
            if (!_heard.TryRemove(node, out var heard)) continue;
            var told = ToldProblems.Read(node, heard.Report, heard.At, heard.Clock);
            foreach (var word in told.Hidden) _hidden.Take(word);
            if (node != self) _told[node] = told;
        }

        var members = Volatile.Read(ref _members);
        foreach (var gone in _told.Keys.Where(node => members.Count > 0 && !members.Contains(node)).ToList()) _told.Remove(gone);
    }

    private V1.Problem Shown(Problem problem)
    {
        if (!_since.TryGetValue(problem.Id, out var since)) _since[problem.Id] = since = time.GetTimestamp();
        var lasted = problem.Lasted ?? time.GetElapsedTime(since);
        return ToldProblems.Safe(new V1.Problem
        {
            Id = problem.Id,
            SinceMs = (long)lasted.TotalMilliseconds,
            Level = lasted >= problem.CriticalAfter ? ProblemLevel.Critical : problem.Level,
            About = problem.About,
            Text = problem.Text,
            Next = problem.Next,
            Command = problem.Command,
            On = problem.On,
            ToldBy = { self.Value },
        });
    }

    /// <summary>Merges a reported problem into the list, so that all members show the same text for it.</summary>
    /// <remarks>A direct observer's text wins over an inferred one. Among direct observers, the highest level wins, then the lowest node id.</remarks>
    private static void Add(Dictionary<string, Voice> all, NodeId node, V1.Problem told, TimeSpan age)
    {
        var problem = told.Clone();
        problem.SinceMs += (long)age.TotalMilliseconds;
        problem.ToldBy.Clear();
        problem.ToldBy.Add(node.Value);
        if (!all.TryGetValue(problem.Id, out var known))
        {
            all[problem.Id] = new Voice(problem, node, true);
            return;
        }

        var isBetter = !known.IsFirstHand || problem.Level > known.Problem.Level || (problem.Level == known.Problem.Level && node.CompareTo(known.Node) < 0);
        var (said, other) = isBetter ? (problem, known.Problem) : (known.Problem, problem);
        said.SinceMs = Math.Max(said.SinceMs, other.SinceMs);
        said.ToldBy.Add(other.ToldBy);
        all[problem.Id] = new Voice(said, isBetter ? node : known.Node, true);
    }

    private readonly record struct Voice(V1.Problem Problem, NodeId Node, bool IsFirstHand);
}
