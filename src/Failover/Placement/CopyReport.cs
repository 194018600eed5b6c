using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>Further facts about a copy. They are replicated in the upper bits of its <see cref="CopyState"/>.</summary>
[Flags]
public enum CopyConditions : byte
{
    None = 0,

    /// <summary>The secondary runs, but its last attempt to connect to the primary has failed.</summary>
    CannotConnect = 0x08,

    /// <summary>A changed parameter takes effect only when the copy restarts.</summary>
    PendingRestart = 0x10,

    /// <summary>The copy works, but <see cref="CopyReport.Detail"/> names something that an operator should repair.</summary>
    NeedsAttention = 0x20,

    /// <summary>The primary has seen that commits do not complete.</summary>
    CommitsWait = 0x40,

    /// <summary>The server has neither caught up with a primary nor been one since it started, so its log may have shrunk.</summary>
    Cold = 0x80,
}

/// <summary>How far the log of a copy reaches.</summary>
/// <param name="Database">Identifies the database. Offsets of different databases or timelines cannot be compared.</param>
/// <param name="IsTimelinePrefix">See <see cref="CopyLogPosition.IsTimelinePrefix"/>.</param>
public sealed record CopyPosition(ulong Database, uint Timeline, ulong Offset, bool IsTimelinePrefix)
{
    /// <summary>Returns true if the other copy provably has everything that this one has.</summary>
    public bool IsCoveredBy(CopyPosition other) =>
        IsTimelinePrefix && Database == other.Database && Timeline == other.Timeline && Offset <= other.Offset;
}

/// <summary>The number of bytes by which a secondary is behind its primary.</summary>
public readonly record struct CopyLag(NodeId Node, ulong Bytes);

/// <summary>A member's report about its copy of a resource with roles. Every member of the view has it.</summary>
/// <param name="Name">The name of the resource, without the node.</param>
/// <param name="StartNumber">The start of the copy to which the report applies.</param>
public sealed record CopyReport(string Name, ulong StartNumber, CopyState State)
{
    private const byte StateMask = 0x07, UsableFlag = 1, SwitchoverFlag = 2;

    /// <summary>Identifies the content of the copy. It changes before the copy is rewound or overwritten; 0 if there is none.</summary>
    public ulong Identity { get; init; }

    /// <summary>The branch to which the data belongs; 0 if the cluster has never claimed the data.</summary>
    public ulong Branch { get; init; }

    /// <summary>The data is whole, so the copy can be promoted if it is in the in-sync set.</summary>
    public bool IsUsable { get; init; }

    /// <summary>
    /// Of an idle copy, the end of its log, once that is known. Of a primary, a position that its whole wait set has.
    /// </summary>
    public CopyPosition? Position { get; init; }

    public CopyConditions Conditions { get; init; }

    public SwitchoverFacts Switchover { get; init; } = SwitchoverFacts.None;

    public bool IsCold => Conditions.HasFlag(CopyConditions.Cold);

    /// <summary>While the copy is <see cref="CopyState.Copying"/>, the percentage done, if it is known.</summary>
    public byte? Progress { get; init; }

    /// <summary>The promotion score that an OCF agent has given the copy, or null.</summary>
    public int? Score { get; init; }

    /// <summary>A sentence about the state or the last error, or empty. No decision reads it.</summary>
    public string Detail { get; init; } = "";

    /// <summary>On the primary, the lag of each connected secondary.</summary>
    public IReadOnlyList<CopyLag> Lags { get; init; } = [];

    public bool Equals(CopyReport? other) =>
        other is not null
        && (Name, StartNumber, State, Identity, Branch, IsUsable, Position, Progress, Score, Detail)
            == (other.Name, other.StartNumber, other.State, other.Identity, other.Branch, other.IsUsable, other.Position, other.Progress,
                other.Score, other.Detail)
        && Conditions == other.Conditions && Switchover == other.Switchover && Lags.SequenceEqual(other.Lags);

    public override int GetHashCode() => HashCode.Combine(StartNumber, State, Identity);

    internal static void WriteAll(StateWriter writer, IReadOnlyList<CopyReport> reports)
    {
        writer.WriteUInt16((ushort)reports.Count);
        foreach (var report in reports) report.Write(writer);
    }

    internal static CopyReport[] ReadAll(ref StateReader reader)
    {
        var reports = new CopyReport[reader.ReadCount(3 * sizeof(ulong))];
        for (var i = 0; i < reports.Length; i++) reports[i] = Read(ref reader);
        return reports;
    }

    private void Write(StateWriter writer)
    {
        writer.WriteString(Name);
        writer.WriteUInt64(StartNumber);
        writer.WriteByte((byte)((byte)State | (byte)Conditions));
        writer.WriteUInt64(Identity);
        writer.WriteUInt64(Branch);
        writer.WriteByte((byte)((IsUsable ? UsableFlag : 0) | (Switchover == SwitchoverFacts.None ? 0 : SwitchoverFlag)));
        if (Switchover != SwitchoverFacts.None) Switchover.Write(writer);
        writer.WriteBoolean(Position is not null);
        if (Position is { } position)
        {
            writer.WriteUInt64(position.Database);
            writer.WriteUInt32(position.Timeline);
            writer.WriteUInt64(position.Offset);
            writer.WriteBoolean(position.IsTimelinePrefix);
        }

        writer.WriteBoolean(Progress is not null);
        if (Progress is { } progress) writer.WriteByte(progress);
        writer.WriteBoolean(Score is not null);
        if (Score is { } score) writer.WriteUInt32((uint)score);
        writer.WriteString(Detail);
        writer.WriteUInt16((ushort)Lags.Count);
        foreach (var lag in Lags)
        {
            writer.WriteNodeId(lag.Node);
            writer.WriteUInt64(lag.Bytes);
        }
    }

    private static CopyReport Read(ref StateReader reader)
    {
        var (name, startNumber, state) = (reader.ReadString(), reader.ReadUInt64(), reader.ReadByte());
        var (identity, branch, flags) = (reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadByte());
        var report = new CopyReport(name, startNumber, (CopyState)(state & StateMask))
        {
            Conditions = (CopyConditions)(state & ~StateMask),
            Identity = identity,
            Branch = branch,
            IsUsable = (flags & UsableFlag) != 0,
            Switchover = (flags & SwitchoverFlag) != 0 ? SwitchoverFacts.Read(ref reader) : SwitchoverFacts.None,
            Position = reader.ReadBoolean()
                ? new CopyPosition(reader.ReadUInt64(), reader.ReadUInt32(), reader.ReadUInt64(), reader.ReadBoolean())
                : null,
            Progress = reader.ReadBoolean() ? reader.ReadByte() : null,
            Score = reader.ReadBoolean() ? (int)reader.ReadUInt32() : null,
            Detail = reader.ReadString(),
        };
        if (report.State > CopyState.Failed || flags > (UsableFlag | SwitchoverFlag)) reader.MarkFailed();
        var lags = new CopyLag[reader.ReadCount(sizeof(ushort) + sizeof(ulong))];
        for (var i = 0; i < lags.Length; i++) lags[i] = new CopyLag(reader.ReadNodeId(), reader.ReadUInt64());
        return report with { Lags = lags };
    }
}
