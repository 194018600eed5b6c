using Membership.Failover.Legacy;
using Membership.Quorum;

namespace Membership.Failover.Table;

/// <summary>Holds the resource table of the active protocol version, and converts the state when that version changes.</summary>
internal sealed class VersionedResourceTable
{
    private readonly Dictionary<ulong, IReadOnlyList<ResourceSpec>> _configurations = [];

    public IResourceTable Current { get; private set; } = new LegacyTableAdapter();

    public uint ProtocolVersion { get; private set; }

    /// <summary>Switches to a protocol version. All members of a primary view do so at the same position.</summary>
    /// <param name="version">The version.</param>
    /// <param name="isLive">The switch happens within a primary view. Otherwise a view begins next.</param>
    public void SetProtocolVersion(uint version, bool isLive)
    {
        ProtocolVersion = version;
        if (version >= ProtocolFeatures.ResourceActivity)
        {
            if (Current is not LegacyTableAdapter old) return;
            var converted = LegacyConversion.Convert(old.Table, isLive);
            Replace(converted);

            // The old table may have held back a configuration that needs this version.
            if (isLive && converted.ActivateAgreedConfiguration()) converted.Advance();
            return;
        }

        // The version falls only if every node has lost its quorum record, which is where the version is stored.
        if (Current is ResourceTable table) Replace(LegacyConversion.Revert(table.State));
        ((LegacyTableAdapter)Current).Table.GoBy(version, isLive);
    }

    public void AddConfiguration(ulong digest, IReadOnlyList<ResourceSpec> resources)
    {
        _configurations[digest] = resources;
        Current.AddConfiguration(digest, resources);
    }

    /// <summary>Parses an operation. Returns null if it is malformed, or if a member with an earlier release would not know it.</summary>
    public Operation? Decode(ReadOnlySpan<byte> operation) =>
        Current is LegacyTableAdapter && operation is [>= ActivityOperationCodec.FirstKind, ..] ? null : Operation.Read(operation);

    /// <summary>Replaces the state with another member's, in whichever version that is. Malformed input changes nothing.</summary>
    public void Read(ref StateReader reader) => Read(ref reader, isDurable: false);

    /// <summary>Replaces the state with the record on disk, in whichever version that is. Malformed input changes nothing.</summary>
    public void ReadDurable(ref StateReader reader) => Read(ref reader, isDurable: true);

    private void Read(ref StateReader reader, bool isDurable)
    {
        if (reader.ProtocolVersion >= ProtocolFeatures.ResourceActivity)
        {
            if (TableCodec.Read(ref reader, isDurable) is { } state) Replace(new ResourceTable(state, []));
            return;
        }

        var old = Current as LegacyTableAdapter ?? new LegacyTableAdapter();
        if (isDurable) old.Table.ReadDurable(ref reader);
        else old.Table.Read(ref reader);
        if (!reader.HasFailed && old != Current) Replace(old);
    }

    private void Replace(IResourceTable table)
    {
        foreach (var (digest, resources) in _configurations) table.AddConfiguration(digest, resources);
        (table.Position, table.Quorum) = (Current.Position, Current.Quorum);
        Current = table;
    }
}
