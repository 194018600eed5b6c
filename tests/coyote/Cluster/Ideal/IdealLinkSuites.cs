using System.Runtime.CompilerServices;
using Membership.Exploration.Cluster.Copying;
using Membership.Explorer;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster.Ideal;

/// <summary>Small models of the ring and quorum protocols, each searched exhaustively within its stated bounds.</summary>
public sealed class IdealLinkSuites : ISuiteProvider
{
    private const string Safety = "I7 to I14 and I16 to I30 hold for every order of messages, reachability notifications and timers";

    /// <inheritdoc/>
    public IEnumerable<ExplorationSuite> All =>
    [
        CreateSuite("ideal-formation-2", 2, isFormed: false, new FaultBudget { EarlyTimerCount = 2 }),
        CreateSuite("ideal-crash-2", 2, isFormed: true, new FaultBudget { CrashCount = 1, MessagesPerSender = 1, EarlyTimerCount = 1 }),
        CreateSuite("ideal-cut-2", 2, isFormed: true, new FaultBudget { PartitionCount = 1, MessagesPerSender = 1 }),
        CreateSuite("ideal-loss-join-2", 2, isFormed: false, new FaultBudget { LostMessageKind = DatagramKind.Join, LostMessageCount = 2 }),
        CreateSuite(
            "ideal-loss-commit-token-2", 2, isFormed: false,
            new FaultBudget { LostMessageKind = DatagramKind.CommitToken, LostMessageCount = 2 }),
        CreateSuite(
            "ideal-loss-token-2", 2, isFormed: true,
            new FaultBudget { LostMessageKind = DatagramKind.Token, LostMessageCount = 2, MessagesPerSender = 1 }),
        CreateSuite(
            "ideal-loss-data-2", 2, isFormed: true,
            new FaultBudget { LostMessageKind = DatagramKind.Data, LostMessageCount = 2, MessagesPerSender = 1 }),
        CreateSuite("ideal-formation-3", 3, isFormed: false, new FaultBudget { EarlyTimerCount = 1 }),
        CreateSuite("ideal-crash-3", 3, isFormed: true, new FaultBudget { CrashCount = 1, MessagesPerSender = 1, EarlyTimerCount = 1 }),
        CreateSuite("ideal-cut-3", 3, isFormed: true, new FaultBudget { PartitionCount = 1, MessagesPerSender = 1 }),
        CreateSuite("ideal-loss-join-3", 3, isFormed: false, new FaultBudget { LostMessageKind = DatagramKind.Join, LostMessageCount = 2 }),
        CreateSuite(
            "ideal-loss-commit-token-3", 3, isFormed: false,
            new FaultBudget { LostMessageKind = DatagramKind.CommitToken, LostMessageCount = 2 }),
        CreateSuite(
            "ideal-loss-token-3", 3, isFormed: true,
            new FaultBudget { LostMessageKind = DatagramKind.Token, LostMessageCount = 2, MessagesPerSender = 1 }),
        CreateSuite(
            "ideal-loss-data-3", 3, isFormed: true,
            new FaultBudget { LostMessageKind = DatagramKind.Data, LostMessageCount = 2, MessagesPerSender = 1 }),
    ];

    /// <summary>
    /// The delay bound for three-node models: how far a schedule may deviate from the default order, counting one for each alternative that
    /// a choice skips. Two-node models have no bound.
    /// </summary>
    private static readonly int ThreeNodeDelayBound = Environment.GetEnvironmentVariable("MEMBERSHIP_TEST_DEPTH") == "deep" ? 4 : 3;

    private const long IterationsMax = 200_000;

    private static ExplorationSuite CreateSuite(string name, int nodes, bool isFormed, FaultBudget faults)
    {
        var initialStates = new ConditionalWeakTable<Thread, ModelSnapshot>();
        return new ExplorationSuite
        {
            Name = name,
            CheckedProperty = $"{Safety}, with {faults.Description}. Eventually: all running nodes are in one view.",
            Strategies = nodes == 2 ? "dfs" : $"dfs{ThreeNodeDelayBound}",
            IterationsToExhaustMax = IterationsMax,
            RunIteration = exploration =>
            {
                var (snapshot, hasher) = initialStates.GetValue(Thread.CurrentThread, _ => CreateSnapshot(nodes, isFormed));
                snapshot.Copy().Explore(exploration, faults, hasher);
            },
        };
    }

    private sealed record ModelSnapshot(ObjectGraphSnapshot<IdealLinkCluster> Snapshot, StateHasher Hasher);

    private static ModelSnapshot CreateSnapshot(int nodes, bool isFormed)
    {
        var cluster = new IdealLinkCluster(nodes);
        if (isFormed) cluster.FormRing();
        else cluster.StartAll();
        return new ModelSnapshot(new ObjectGraphSnapshot<IdealLinkCluster>(cluster, Sharing), new StateHasher(Hashing));
    }

    private static ObjectSharingRules Sharing { get; } = new()
    {
        IsShared = type =>
            type == typeof(NodeTable) || type == typeof(View) || type == typeof(QuorumRecord) || type == typeof(VotingConfiguration) ||
            type == typeof(VoterSet) || type == typeof(ClusterConfigurationState) ||
            type == typeof(TotemOptions) || type == typeof(QuorumOptions),
    };

    private static HashingRules Hashing { get; } = new()
    {
        IgnoredTypes =
        [
            typeof(NodeTable), typeof(TotemOptions), typeof(QuorumOptions), typeof(VoterSet), typeof(ClusterConfigurationState),
            typeof(TotemCounters), typeof(FramePool), typeof(MembershipCliqueFinder), typeof(ConnectivityMatrix), typeof(QuorumLease),
        ],
        IgnoredFields =
        [
            "TimerTable._earliest", "TimerTable._isStale", "TotemNode._packet", "TotemNode._incoming", "TotemNode._receivedJoin",
            "TotemNode._receivedCommit",
            "NodeText._withIds", "List._version", "Queue._version", "SortedSet.version", "SortedDictionary._keys",
            "SortedDictionary._values", "QuorumNode.<MalformedCount>k__BackingField",
            // These affect only the lease times.
            "TotemNode._passedAt", "QuorumNode._confirmedRing", "QuorumNode._confirmedSince", "QuorumNode._allMembersContinued",
            "QuorumNode._carriedExclusiveFrom",
            // This affects only the wait for announced answers, which these models do not have.
            "TotemNode._lastFrameAt",
            // These affect only the deadlines in the status.
            "QuorumNode._decidedAt", "QuorumState.<DecidedAt>k__BackingField", "QuorumState.<WaitForAllEndsAt>k__BackingField",
        ],
        CustomHashers = new()
        {
            [typeof(MessageWindow)] = static (value, hasher) =>
            {
                var window = (MessageWindow)value;
                hasher.Add((long)window.ReleasedSeq.Value);
                hasher.Add((long)window.Aru.Value);
                hasher.Add((long)window.HighestSeq.Value);
                hasher.Add((long)window.DeliveredSeq.Value);
                hasher.Add((long)window.StableSeq.Value);
                for (var seq = window.ReleasedSeq.Next; seq <= window.HighestSeq; seq = seq.Next)
                {
                    if (window.Contains(seq)) hasher.AddBytes(window[seq]);
                    else hasher.Add(-1);
                }
            },
            [typeof(SendQueue)] = static (value, hasher) =>
            {
                var queue = (SendQueue)value;
                hasher.Add(queue.Count);
                hasher.Add(queue.QueuedBytes);
                hasher.Add((long)queue.FirstMessageCounter);
            },
        },
    };
}
