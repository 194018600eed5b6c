using Membership.Daemon.History;
using Membership.Daemon.Timeline;
using Membership.KeeperContract;
using Membership.V1;
using ResourceAction = Membership.Failover.ResourceAction;
using ResourceState = Membership.Failover.ResourceState;

namespace Membership.Daemon.Tests.History;

/// <summary>Tests pages, filters, folded crash loops and past states.</summary>
public sealed class HistoryQueryTests
{
    private static readonly DateTimeOffset Start = RecordingCluster.Start;

    [Theory]
    [InlineData(1)]
    [InlineData(7)]
    public void Pages_add_up_to_the_whole_listing(uint size)
    {
        using var lab = RunCrashLoop();
        using var history = new ScratchHistory(lab.History(2), lab.Now);
        List<HistoryEvent> paged = [];

        for (var before = (string?)null; before != "";)
        {
            var page = history.Read(new() { Last = size, Before = before ?? "" });
            paged.InsertRange(0, page.Events);
            before = page.Older;
        }

        Assert.Equal(history.Read(new() { Last = 10_000 }).Events, paged);
    }

    [Fact]
    public void Crash_loop_is_its_last_failure_and_displaces_nothing()
    {
        using var lab = RunCrashLoop();
        using var history = new ScratchHistory(lab.History(2), lab.Now);

        var events = history.Read(new() { FoldCrashLoops = true, FromUnixMs = Start.AddSeconds(2).ToUnixTimeMilliseconds() }).Events;

        var loop = Assert.Single(events, static each => each.Kind == "failure");
        var failures = lab.History(2).Where(static each => each.Kind == "failure").ToList();
        Assert.Equal((failures[^1].Id, failures[0].At.ToUnixTimeMilliseconds()), (loop.Id, loop.FirstUnixMs));
        Assert.InRange((int)loop.RepeatCount, failures.Count, 20);
        Assert.Equal(
            ["mail", "web", "web-ip"], events.Where(static each => each.Kind == "resource").Select(static each => each.About[0]).Order());
    }

    [Fact]
    public void Crash_loop_does_not_swallow_a_failure_of_another_kind()
    {
        using var lab = new RecordingCluster("web prefer=1 restarts=9");
        for (var second = 3; second < 8; second++)
        {
            var kind = second == 3 ? RunFailureKind.CheckUnanswered : RunFailureKind.Exited;
            var stopped = new KeeperEvent.Stopped("web", lab.Cluster.StatusOf("web").StartNumber, $"{kind}", true, false);
            lab[1].Failover.OnKeeperEvent(stopped with { Failure = kind }, lab[1]);
            lab.RunUntil(second);
        }

        using var history = new ScratchHistory(lab.History(2), lab.Now);

        var failures = history.Read(new() { FoldCrashLoops = true, Kinds = { "failure" } }).Events;
        Assert.Equal([("CheckUnanswered", 0u), ("Exited", 5u)], failures.Select(static each => (each.Reason, each.RepeatCount)));
    }

    [Fact]
    public void Filters_select_kinds_names_and_faults()
    {
        using var lab = RunLossOfNode();
        using var history = new ScratchHistory(lab.History(2), lab.Now);

        Assert.Equal(["n1 is lost"], List(new() { OnlyFaults = true }));
        Assert.Equal(["n2 has quorum"], List(new() { Kinds = { "quorum" } }));
        Assert.Equal(["mail is running on n3"], List(new() { About = "mail" }));

        IEnumerable<string> List(GetHistoryRequest request) => history.Read(request).Events.Select(static each => each.Text);
    }

    [Fact]
    public void At_the_loss_of_a_node_its_services_are_down()
    {
        using var lab = RunLossOfNode();
        using var history = new ScratchHistory(lab.History(2), lab.Now);
        var events = history.Read(new()).Events;

        var (loss, end) = (history.ReadState(events.Single(static each => each.IsFault).Position), history.ReadState(events[^1].Position));

        Assert.Equal(("n2 n3", "n1", true), (string.Join(' ', loss.Members), string.Join(' ', loss.Absent), loss.IsQuorate));
        Assert.Equal([("mail", "running", "n3", false), ("web", "blocked", "", true)], loss.Resources.Select(Describe));
        Assert.Equal([("mail", "running", "n3", false), ("web", "running", "n2", false)], end.Resources.Select(Describe));
    }

    [Fact]
    public void Without_quorum_every_state_is_unknown()
    {
        using var lab = RunLossOfNode();
        using var history = new ScratchHistory(lab.History(1), lab.Now);

        var state = history.ReadState(history.Read(new()).Events[^1].Position);

        Assert.Equal((true, false), (state.IsKnown, state.IsQuorate));
        Assert.Equal([("mail", "unknown", "", false), ("web", "unknown", "", false)], state.Resources.Select(Describe));
    }

    [Fact]
    public void Positions_and_states_outlast_a_rotation_and_then_become_unknown()
    {
        using var history = new ScratchHistory([.. Enumerable.Range(0, 300).Select(static number => CreateEntry(number))], Start);
        var first = history.Read(new() { Last = 300 }).Events;

        AppendUntilRotated(history, 1000);
        Assert.Equal(Enumerable.Range(0, 300).Select(static number => $"n{number}"), first.Select(OwnerAt));
        Assert.Equal(first.Take(2), history.Read(new() { Before = first[2].Position }).Events);
        Assert.All(history.Read(new() { Last = 100 }).Events, each => Assert.Equal(each.Id, OwnerAt(each)));

        File.Delete($"{history.Path}.1");
        Assert.False(history.ReadState(first[0].Position).IsKnown);
        Assert.Empty(history.Read(new() { Before = first[2].Position }).Events);

        string OwnerAt(HistoryEvent each) => history.ReadState(each.Position).Resources.Single(static one => one.Name == "web").Owner;
    }

    [Fact]
    public void State_is_unknown_at_an_event_of_an_earlier_release_and_after_a_damaged_line()
    {
        using var history = new ScratchHistory([CreateEntry(0), CreateEntry(1), CreateEntry(2)], Start);
        var lines = File.ReadAllLines(history.Path);
        const string Earlier = """{"at":"2026-01-01T00:00:00+00:00","kind":"view","text":"n1 is lost","about":["n1"]}""";
        File.WriteAllLines(history.Path, [Earlier, lines[0], lines[1][..20], lines[2]]);

        Assert.Equal([false, true, false], history.Read(new()).Events.Select(each => history.ReadState(each.Position).IsKnown));
        Assert.All(["", "-1-0", "ffffffffffffffff-0", "x"], position => Assert.False(history.ReadState(position).IsKnown));
    }

    [Fact]
    public void Time_range_finds_the_events_from_before_the_clock_was_set_back()
    {
        using var history = new ScratchHistory([CreateEntry(0), CreateEntry(100)], Start);
        history.Reopen().Append([CreateEntry(1), CreateEntry(101)]);

        var found = history.Read(new() { FromUnixMs = Start.AddSeconds(50).ToUnixTimeMilliseconds() });

        Assert.Equal(["n100", "n101"], found.Events.Select(static each => each.Id));
    }

    /// <summary>The memory that a read allocates stands for its work, because it does not depend on the load of the host.</summary>
    [Fact]
    public void Short_answers_cost_the_same_from_a_full_history()
    {
        using var small = new ScratchHistory([.. Enumerable.Range(19_800, 200).Select(static number => CreateEntry(number))], Start);
        using var full = new ScratchHistory([.. Enumerable.Range(0, 20_000).Select(static number => CreateEntry(number))], Start);

        Assert.InRange(Measure(full), 1, 3 * Measure(small));

        static long Measure(ScratchHistory history)
        {
            Ask();
            var before = GC.GetAllocatedBytesForCurrentThread();
            Ask();
            return GC.GetAllocatedBytesForCurrentThread() - before;

            void Ask()
            {
                Assert.True(history.ReadState(history.Read(new() { Last = 1 }).Events.Single().Position).IsKnown);
                Assert.Equal(150, history.Read(new() { FromUnixMs = Start.AddSeconds(19_850).ToUnixTimeMilliseconds() }).Events.Count);
            }
        }
    }

    private static (string, string, string, bool) Describe(PastResource each) => (each.Name, each.State, each.Owner, each.IsDown);

    private static HistoryEntry CreateEntry(int number, int padding = 0) => new(Start.AddSeconds(number), "view", new('x', padding), [])
    {
        Id = $"n{number}",
        Picture = new ClusterPicture(true, ["n1"], [], [], new Dictionary<string, ResourcePicture>
        {
            ["web"] = new("running", $"n{number}"),
            [$"job{number % 3}"] = new("stopped"),
        }),
    };

    private static void AppendUntilRotated(ScratchHistory history, int number)
    {
        while (!File.Exists($"{history.Path}.1")) history.File.Append([CreateEntry(number++, 40_000), CreateEntry(number++)]);
    }

    private static RecordingCluster RunLossOfNode()
    {
        var lab = new RecordingCluster("web prefer=1; mail prefer=3");
        lab.FormViews([1], [2, 3]);
        lab.RunUntil(6);
        return lab;
    }

    private static RecordingCluster RunCrashLoop()
    {
        var lab = new RecordingCluster("web-ip prefer=1; web with=web-ip; mail prefer=3");
        lab.RunUntil(700);   // a new follower does not move its group
        lab.Cluster.ActOnResource("mail", ResourceAction.Move, 2);
        for (var second = 703; second < 730; second += 3)
        {
            if (lab.Cluster.StatusOf("web") is { State: ResourceState.Running, Owner: { } owner }) lab[owner.Value].CrashOnce("web");
            lab.Cluster.Settle();
            lab.RunUntil(second);
        }

        return lab;
    }
}
