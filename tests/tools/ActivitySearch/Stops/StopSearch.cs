using Membership.Failover;
using Membership.Failover.Table;
using Membership.Replication;
using Membership.Tests.Edits;

namespace Membership.ActivitySearch.Stops;

/// <summary>
/// Visits every history of a few commands and edits, with the keepers' steps in every order, on the whole resource table.
/// </summary>
/// <param name="Name">The name of the scenario.</param>
/// <param name="Prefix">The operator steps from which the search begins, as a trace prints them.</param>
/// <param name="StepCount">The number of further operator steps.</param>
public sealed record StopSearch(string Name, string Prefix, int StepCount)
{
    public static IReadOnlyList<StopSearch> Short { get; } = Create(0);

    public static IReadOnlyList<StopSearch> Full { get; } = Create(1);

    /// <summary>Searches breadth first, so that a counterexample is a shortest one.</summary>
    public SearchResult Run()
    {
        HashSet<UInt128> visited = [];
        Queue<(StopWorld World, string Trace)> queue = new([(CreateInitialWorld(), Prefix)]);
        while (queue.TryDequeue(out var current))
        {
            var (world, keeperMoves) = (current.World, KeeperMoves.List(current.World).ToList());
            if (keeperMoves.Count == 0 && StopProperties.CheckRest(world) is { } stuck)
                return new SearchResult(visited.Count, $"{stuck}: {current.Trace}");
            var operatorMoves = world.StepCount == StepCount
                ? []
                : OperatorMoves.List(world).Select(move => Count(move, isAtRest: keeperMoves.Count == 0));
            foreach (var move in keeperMoves.Concat(operatorMoves))
            {
                var (next, trace) = (Apply(world, move), $"{current.Trace}; {move.Text}");
                if (StopProperties.CheckStep(world, next) is { } wrong) return new SearchResult(visited.Count, $"{wrong}: {trace}");
                if (visited.Add(Digest(next.Summarize()))) queue.Enqueue((next, trace));
            }
        }

        return new SearchResult(visited.Count, null);
    }

    private static StopSearch[] Create(int more) =>
    [
        new("stops/any", "", 2 + more),
        new("stops/held", "hold db", 2 + more),
        new("stops/mute", "mute n2", 2 + more),
        new("stops/deferred", "hold db; change data", 2),
        new("stops/apart", "move data", 1 + more),
    ];

    private static Move Count(Move move, bool isAtRest) => move with
    {
        Apply = world => move.Apply(world) with
        {
            StepCount = world.StepCount + 1,
            IsSequential = world.IsSequential && isAtRest,
        },
    };

    private static StopWorld Apply(StopWorld world, Move move)
    {
        var next = move.Apply(world with { Table = world.Table.Copy() });
        KeeperMoves.Probe(next);
        return next;
    }

    private static UInt128 Digest(string summary) =>
        BitConverter.ToUInt128(System.Security.Cryptography.SHA256.HashData(System.Text.Encoding.UTF8.GetBytes(summary)));

    private StopWorld CreateInitialWorld()
    {
        var table = new ResourceTable { Position = new LogPosition(1, 0) };
        var report = new MemberReport(KeeperState.Answering, IsLeaving: false, Digest: 0, []) { KeeperSession = 1 };
        table.BeginView(
            table.Position, [.. StopWorld.Nodes.Select(node => new ReportingMember(node, 1, report))], earlierLeasesExpired: true);
        var world = OperatorMoves.Reload(new StopWorld(table, new OperatorIntent([])), OperatorMoves.Original);
        KeeperMoves.Probe(world);
        while (KeeperMoves.List(world).FirstOrDefault() is { } move) world = Apply(world, move);
        world = world with { EarlierFile = null };
        return Prefix.Split("; ", StringSplitOptions.RemoveEmptyEntries).Aggregate(
            world, static (current, text) => Apply(current, OperatorMoves.List(current).Single(move => move.Text == text)));
    }
}
