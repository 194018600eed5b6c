using Membership.Links;

namespace Membership.Quorum;

/// <summary>A member of a view, as described by its quorum report.</summary>
/// <param name="WaitsForAll">
/// True if the node still waits for all: since it started, it has seen neither all nodes nor a running primary view.
/// </param>
/// <param name="WasQuorate">True if the node was quorate immediately before this view.</param>
/// <param name="IsFresh">True if the node has no record of any primary view, because this is its first start or it lost its disk.</param>
/// <param name="IsOutdated">True if the node does not support the cluster's protocol version. Its votes do not count.</param>
public readonly record struct PresentNode(NodeId Node, bool WaitsForAll, bool WasQuorate, bool IsFresh, bool IsOutdated = false)
{
    /// <summary>True if the node runs an older release that keeps acting on its own, so that no other member may have quorum.</summary>
    public bool BlocksQuorum { get; init; }

    /// <summary>The number of the latest witness grant to a primary view that this node knows of.</summary>
    public uint WitnessGrantNumber { get; init; }

    /// <summary>
    /// The nodes that may have been in a primary view before <see cref="WitnessGrantNumber"/> without this node's knowledge.
    /// </summary>
    public IReadOnlyList<NodeId> UnaccountedNodes { get; init; } = [];
}

/// <summary>The complete input of a quorum decision.</summary>
/// <param name="Options">
/// The options to use for a voting configuration that has no voter set. <see cref="QuorumOptions.Self"/> is ignored.
/// </param>
/// <param name="Record">The merged record of the present members.</param>
/// <param name="Present">The members of the view. An explanation lists them in this order.</param>
/// <param name="IsWitnessGranted">True if a present member holds the witness's grant for this view.</param>
public sealed record QuorumInput(QuorumOptions Options, QuorumRecord Record, IReadOnlyList<PresentNode> Present, bool IsWitnessGranted)
{
    private readonly PresentNodeList _present = new(Present);

    /// <summary>The members of the view.</summary>
    public IReadOnlyList<PresentNode> Present
    {
        get => _present.Nodes;
        init => _present = new PresentNodeList(value);
    }

    /// <summary>The members that hold the witness's grant. The witness's votes are lost with the last of them.</summary>
    public IReadOnlyCollection<NodeId> WitnessGrantHolders { get; init; } = [];

    /// <summary>The nodes listed in any present member's configuration file, whether or not that file is active.</summary>
    public IReadOnlyCollection<NodeId> NodesInConfigurationFiles { get; init; } = [];

    /// <summary>Finds a member of <see cref="Present"/> without a search through all of them.</summary>
    internal bool TryFindPresent(NodeId node, out PresentNode found) => _present.ByNode.TryGetValue(node, out found);

    /// <summary>Returns the input as it would be if the given members failed.</summary>
    public QuorumInput WithoutMembers(IReadOnlyCollection<NodeId> lost) => this with
    {
        Present = [.. Present.Where(node => !lost.Contains(node.Node))],
        IsWitnessGranted = IsWitnessGranted && WitnessGrantHolders.Any(node => !lost.Contains(node)),
        WitnessGrantHolders = [.. WitnessGrantHolders.Except(lost)],
    };

    /// <summary>Returns the input as it would be if all present members had this file and it were committed.</summary>
    public QuorumInput WithVoterSet(VoterSet file)
    {
        ArgumentNullException.ThrowIfNull(file);
        var quorumOptions = Record.Voting.VoterSet?.Options ?? Options;
        return this with
        {
            Options = file.Options,
            Record = Record with
            {
                Voting = Record.Voting.WithVoterSet(file, quorumOptions, [.. Present.Select(static node => node.Node)]),
                Pending = [],
            },
            IsWitnessGranted = IsWitnessGranted && file.Options.WitnessName == quorumOptions.WitnessName,
            NodesInConfigurationFiles = [.. file.Options.Voters.Select(static voter => voter.Node)],
        };
    }

    /// <summary>Serializes the input so that the decision can be replayed elsewhere.</summary>
    /// <param name="mapText">Replaces each name and text in the output; null keeps them.</param>
    public byte[] Encode(Func<string, string>? mapText = null)
    {
        var writer = new StateWriter();
        writer.WriteBlob(new VoterSet(MapTexts(Options, mapText), "").SerializedBytes);
        writer.WriteBlob(
            (Record with
            {
                Voting = MapTexts(Record.Voting, mapText),
                Pending = [.. Record.Pending.Select(voting => MapTexts(voting, mapText))],
            }).Encode());
        writer.WriteUInt16((ushort)Present.Count);
        foreach (var node in Present)
        {
            writer.WriteNodeId(node.Node);
            writer.WriteBoolean(node.WaitsForAll);
            writer.WriteBoolean(node.WasQuorate);
            writer.WriteBoolean(node.IsFresh);
            writer.WriteBoolean(node.IsOutdated);
            writer.WriteUInt32(node.WitnessGrantNumber);
            writer.WriteNodeIds(node.UnaccountedNodes);
        }

        writer.WriteBoolean(IsWitnessGranted);
        writer.WriteNodeIds(NodesInConfigurationFiles);
        NodeId[] blocking = [.. Present.Where(static node => node.BlocksQuorum).Select(static node => node.Node)];
        if (blocking.Length > 0) writer.WriteNodeIds(blocking);
        return writer.ToArray();
    }

    /// <summary>Parses the output of <see cref="Encode"/>. Returns null if the input is malformed.</summary>
    public static QuorumInput? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new StateReader(bytes);
        var (options, record) = (VoterSet.Read(reader.ReadBlob())?.Options, QuorumRecord.Decode(reader.ReadBlob()));
        var present = new PresentNode[reader.ReadCount(sizeof(ushort) + 4)];
        for (var i = 0; i < present.Length; i++)
            present[i] = new PresentNode(
                reader.ReadNodeId(), reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadBoolean(),
                reader.ReadBoolean())
            { WitnessGrantNumber = reader.ReadUInt32(), UnaccountedNodes = reader.ReadNodeIds() };
        var (isGranted, nodesInFiles) = (reader.ReadBoolean(), reader.ReadNodeIds());
        var blocking = reader.IsComplete ? [] : reader.ReadNodeIds();
        present = [.. present.Select(node => node with { BlocksQuorum = blocking.Contains(node.Node) })];
        return reader.IsComplete && options is not null && record is not null
            ? new QuorumInput(options, record, present, isGranted) { NodesInConfigurationFiles = nodesInFiles }
            : null;
    }

    private static VotingConfiguration MapTexts(VotingConfiguration voting, Func<string, string>? mapText) =>
        mapText is null || voting.VoterSet is not { } voterSet
            ? voting
            : voting with
            {
                VoterSet = new VoterSet(MapTexts(voterSet.Options, mapText), mapText(voterSet.ClusterConfigurationText)),
                Desired = voting.Desired is { } desired ? desired with { Author = mapText(desired.Author) } : null,
            };

    private static QuorumOptions MapTexts(QuorumOptions quorumOptions, Func<string, string>? mapText) =>
        mapText is null || quorumOptions.WitnessName.Length == 0
            ? quorumOptions
            : quorumOptions with { WitnessName = mapText(quorumOptions.WitnessName) };

    /// <summary>A list of members with its index. Two instances are equal if they have the same list.</summary>
    private sealed record PresentNodeList(IReadOnlyList<PresentNode> Nodes)
    {
        public Dictionary<NodeId, PresentNode> ByNode
        {
            get
            {
                if (field is not null) return field;
                var index = new Dictionary<NodeId, PresentNode>(Nodes.Count);
                foreach (var node in Nodes) index.TryAdd(node.Node, node);
                return field = index;
            }
        }

        public bool Equals(PresentNodeList? other) => ReferenceEquals(Nodes, other?.Nodes);

        public override int GetHashCode() => Nodes.Count;
    }
}
