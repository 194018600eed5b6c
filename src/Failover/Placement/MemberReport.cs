using Membership.Failover.Activity;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>Whether a node's keeper can be given resources.</summary>
internal enum KeeperState : byte
{
    /// <summary>No keeper answers.</summary>
    None,

    /// <summary>The daemon has just started and has not reached its keeper yet.</summary>
    Starting,

    /// <summary>The keeper answers.</summary>
    Answering,
}

/// <summary>An extract of a member's own table from before a view, in case the view adopts a table that lacks these facts.</summary>
/// <param name="ViewEra">The era of the last primary view of that table; 0 if it is not known.</param>
/// <param name="Claims">The exclusive or guarded instances that may be running on each node, according to that table.</param>
internal sealed record TableMemory(ulong ViewEra, IReadOnlyList<ActivityClaim> Claims)
{
    public static TableMemory None { get; } = new(0, []);

    /// <summary>The nodes that have ever had a grant, according to that table.</summary>
    public IReadOnlyList<NodeId> HaveHadGrants { get; init; } = [];
}

/// <summary>The exclusive or guarded instances that a node may be running, with or without a grant.</summary>
internal sealed record ActivityClaim(NodeId Node, IReadOnlyList<string> Granted, IReadOnlyList<string> Unmanaged);

/// <summary>A member's report about itself at the start of a view.</summary>
/// <param name="Keeper">Whether its keeper answers.</param>
/// <param name="IsLeaving">The member is releasing all its resources in order to stop.</param>
/// <param name="Digest">The digest of the resources in its configuration file.</param>
/// <param name="Held">The resources that its keeper holds or has been told to start.</param>
internal sealed record MemberReport(KeeperState Keeper, bool IsLeaving, ulong Digest, IReadOnlyList<HeldResource> Held)
{
    /// <summary>The digest that a member reports while its file is superseded. Members never agree on it.</summary>
    public const ulong WithheldDigest = ulong.MaxValue;

    private const byte LeavingFlag = 1;
    private const byte EndsQuorumFlag = 2;

    /// <summary>The member's latest <see cref="Operation.QuorumEnding"/>.</summary>
    public bool EndsQuorum { get; init; }

    /// <summary>The connectivity probes that fail on the member.</summary>
    public IReadOnlyList<string> FailedProbes { get; init; } = [];

    /// <summary>The resources that probes last found running there without a grant.</summary>
    public IReadOnlyList<string> Unmanaged { get; init; } = [];

    /// <summary>An operator command on the member is waiting to be stored on enough disks.</summary>
    public bool IsAwaited { get; init; }

    /// <summary>The nodes whose fence devices the member can operate.</summary>
    public IReadOnlyList<FenceCapability> Capabilities { get; init; } = [];

    /// <summary>The timeout of the member's watchdog in milliseconds; 0 if it has none.</summary>
    public uint Watchdog { get; init; }

    /// <summary>A client of the member has waited a long time for a lock that an absent node may hold.</summary>
    public bool LocksWait { get; init; }

    /// <summary>
    /// The exclusive or guarded resources that the member's own table placed on it before this view. Reported while its keeper is silent.
    /// </summary>
    public IReadOnlyList<string> MayHave { get; init; } = [];

    /// <summary>
    /// The number of times that a keeper has reported its inventory to this daemon run. If it is above 0, <see cref="Held"/> is complete.
    /// </summary>
    public uint KeeperSession { get; init; }

    /// <summary>An extract of the member's own table.</summary>
    public TableMemory Memory { get; init; } = TableMemory.None;

    /// <summary>The resources that the member's keeper could not start now.</summary>
    public IReadOnlyList<NotReadyResource> NotReady { get; init; } = [];

    /// <summary>The member's transient attributes.</summary>
    public IReadOnlyList<NodeAttribute> Attributes { get; init; } = [];

    /// <summary>The member's reports about its copies of resources with roles.</summary>
    public IReadOnlyList<CopyReport> Copies { get; init; } = [];

    /// <summary>The in-sync records of the member's own table.</summary>
    public IReadOnlyList<RememberedRecord> Records { get; init; } = [];

    /// <summary>The fencing requests of the member's clients.</summary>
    public IReadOnlyList<FencingRequest> FencingRequests { get; init; } = [];

    /// <summary>The operator commands in the member's own table that some node may not have stored.</summary>
    public IReadOnlyCollection<RecordedCommand> Commands { get; init; } = [];

    /// <summary>The member's restart lease and timed grants, according to its own table.</summary>
    public LeaseExtensions Extensions { get; init; } = LeaseExtensions.None;

    /// <summary>The last primary view of the member's host, if its daemon has been in one or has inherited that.</summary>
    public Attendance LastView { get; init; }

    public void Write(StateWriter writer)
    {
        writer.WriteByte((byte)Keeper);
        writer.WriteByte((byte)((IsLeaving ? LeavingFlag : 0) | (EndsQuorum ? EndsQuorumFlag : 0)));
        writer.WriteUInt64(Digest);
        writer.WriteUInt16((ushort)Held.Count);
        foreach (var held in Held)
        {
            writer.WriteString(held.Name);
            writer.WriteUInt64(held.StartNumber);
            writer.WriteBoolean(held.Runs);
        }

        writer.WriteStrings(FailedProbes);
        writer.WriteStrings(Unmanaged);
        writer.WriteBoolean(IsAwaited);
        FencingOperationCodec.WriteCapabilities(writer, Capabilities);
        writer.WriteUInt32(Watchdog);
        writer.WriteBoolean(LocksWait);
        writer.WriteStrings(MayHave);
        HeldResource.WriteExclusivity(writer, Held);
        writer.WriteUInt32(KeeperSession);
        writer.WriteUInt64(Memory.ViewEra);
        writer.WriteUInt16((ushort)Memory.Claims.Count);
        foreach (var claim in Memory.Claims)
        {
            writer.WriteNodeId(claim.Node);
            writer.WriteStrings(claim.Granted);
            writer.WriteStrings(claim.Unmanaged);
        }

        writer.WriteNodeIds(Memory.HaveHadGrants);
        ReadinessCodec.WriteAll(writer, NotReady);
        NodeAttribute.WriteAll(writer, Attributes);
        CopyReport.WriteAll(writer, Copies);
        RememberedRecord.WriteAll(writer, Records);
        FencingRequest.WriteAll(writer, FencingRequests);
        RecordedCommand.WriteAll(writer, Commands);
        Extensions.Write(writer);
        if (writer.ProtocolVersion >= ProtocolFeatures.InheritedViews) LastView.Write(writer);
    }

    public static MemberReport Read(NodeId node, ref StateReader reader)
    {
        var report = ReadKeeperAndDigest(node, ref reader);
        return report with
        {
            FailedProbes = reader.ReadStrings(),
            Unmanaged = reader.ReadStrings(),
            IsAwaited = reader.ReadBoolean(),
            Capabilities = FencingOperationCodec.ReadCapabilities(ref reader),
            Watchdog = reader.ReadUInt32(),
            LocksWait = reader.ReadBoolean(),
            MayHave = reader.ReadStrings(),
            Held = HeldResource.ReadExclusivity(ref reader, report.Held),
            KeeperSession = reader.ReadUInt32(),
            Memory = ReadMemory(ref reader),
            NotReady = ReadinessCodec.ReadAll(ref reader),
            Attributes = NodeAttribute.ReadAll(ref reader),
            Copies = CopyReport.ReadAll(ref reader),
            Records = RememberedRecord.ReadAll(ref reader),
            FencingRequests = FencingRequest.ReadAll(ref reader),
            Commands = RecordedCommand.ReadAll(ref reader),
            Extensions = LeaseExtensions.Read(ref reader),
            LastView = reader.ProtocolVersion >= ProtocolFeatures.InheritedViews ? Attendance.Read(ref reader) : default,
        };
    }

    private static MemberReport ReadKeeperAndDigest(NodeId node, ref StateReader reader)
    {
        var (keeper, flags, digest) = ((KeeperState)reader.ReadByte(), reader.ReadByte(), reader.ReadUInt64());
        if (flags >= 2 * EndsQuorumFlag) reader.MarkFailed();
        List<HeldResource> held = [];
        for (var left = reader.ReadCount(sizeof(uint) + sizeof(ulong) + 1); left > 0; left--)
            held.Add(new HeldResource(node, reader.ReadString(), reader.ReadUInt64(), reader.ReadBoolean()));
        return new MemberReport(keeper, (flags & LeavingFlag) != 0, digest, held) { EndsQuorum = (flags & EndsQuorumFlag) != 0 };
    }

    private static TableMemory ReadMemory(ref StateReader reader)
    {
        var era = reader.ReadUInt64();
        var claims = new ActivityClaim[reader.ReadCount(3 * sizeof(ushort))];
        for (var i = 0; i < claims.Length; i++)
            claims[i] = new ActivityClaim(reader.ReadNodeId(), reader.ReadStrings(), reader.ReadStrings());
        return new TableMemory(era, claims) { HaveHadGrants = reader.ReadNodeIds() };
    }
}

/// <summary>A member of a primary view, with the incarnation of its daemon and its report.</summary>
internal sealed record ReportingMember(NodeId Node, ulong Incarnation, MemberReport Report);
