using Membership.Failover.Activity;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.ActivitySearch;

/// <summary>A table as <see cref="ActivityCodec"/> writes it, for a disk or for the state exchange.</summary>
internal sealed class DiskImage
{
    private readonly byte[] _bytes;
    private readonly List<(string Name, InstanceTraits Traits)> _instances = [];
    private readonly LogPosition _position;
    private readonly bool _isReloaded;
    private readonly bool _isDurable;

    public DiskImage(ActivityTable table, bool isReloaded, bool isDurable)
    {
        var writer = new StateWriter { ProtocolVersion = ProtocolVersions.Newest };
        ActivityCodec.WriteNodes(writer, table.Nodes, isDurable);
        foreach (var instance in table.Instances)
        {
            ActivityCodec.WriteInstance(writer, table.Nodes, instance, isDurable);
            _instances.Add((instance.Name, instance.Traits));
        }

        (_bytes, _position, _isReloaded, _isDurable) = (writer.ToArray(), table.Position, isReloaded, isDurable);
    }

    /// <summary>The table of a daemon that starts from this image.</summary>
    public TableVersion Restored => field ??= new TableVersion(Read(), _isReloaded, this, isFromDisk: true);

    public bool HasSameContent(DiskImage other) => _isReloaded == other._isReloaded && _bytes.AsSpan().SequenceEqual(other._bytes);

    public ActivityTable Read()
    {
        var reader = new StateReader(_bytes) { ProtocolVersion = ProtocolVersions.Newest };
        var table = new ActivityTable(ActivityCodec.ReadNodes(ref reader, _isDurable)) { Position = _position };
        foreach (var (name, traits) in _instances) table.Add(ActivityCodec.ReadInstance(ref reader, name, traits, _isDurable));
        return reader.IsComplete ? table : throw new InvalidOperationException("The codec cannot read what it has written.");
    }
}
