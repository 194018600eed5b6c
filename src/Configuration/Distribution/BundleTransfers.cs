using Membership.Links;

namespace Membership.Distribution;

/// <summary>Sends and receives bundles in chunks within one view.</summary>
/// <remarks>A node has one chunk in flight at a time, so a large bundle does not delay quorum, lock or resource messages.</remarks>
internal sealed class BundleTransfers(NodeId self, ConfigurationDistributor distributor)
{
    private const int ChunkBytes = 16 * 1024;

    private readonly Queue<(Bundle Bundle, TransferPurpose Purpose)> _outgoing = new();
    private readonly Dictionary<NodeId, List<byte>> _incoming = [];

    public void Send(Bundle bundle, TransferPurpose purpose)
    {
        _outgoing.Enqueue((bundle, purpose));
        if (_outgoing.Count == 1) SendChunk(0);
    }

    /// <summary>Handles a delivered chunk. Returns the bundle if it is now complete and has the announced digest.</summary>
    public Bundle? Receive(NodeId sender, DistributionMessage.Chunk chunk)
    {
        if (sender == self) SendChunkAfter(chunk);
        if (chunk.Offset == 0) _incoming[sender] = [];
        if (!_incoming.Remove(sender, out var content)) return null;
        if (content.Count != chunk.Offset || content.Count + chunk.Content.Length > Bundle.BytesMax) return null;
        content.AddRange(chunk.Content.Span);
        if (chunk.IsLast) return new Bundle([.. content]) is var bundle && bundle.Digest == chunk.Digest ? bundle : null;
        _incoming[sender] = content;
        return null;
    }

    /// <summary>Abandons all transfers, because the view has ended.</summary>
    public void Clear()
    {
        _outgoing.Clear();
        _incoming.Clear();
    }

    private void SendChunkAfter(DistributionMessage.Chunk delivered)
    {
        if (delivered.IsLast) _outgoing.TryDequeue(out _);
        if (_outgoing.Count > 0) SendChunk(delivered.IsLast ? 0 : (int)delivered.Offset + ChunkBytes);
    }

    private void SendChunk(int offset)
    {
        var (bundle, purpose) = _outgoing.Peek();
        var end = Math.Min(offset + ChunkBytes, bundle.Content.Length);
        var isLast = end == bundle.Content.Length;
        distributor.Send(new DistributionMessage.Chunk(bundle.Digest, purpose, (uint)offset, isLast, bundle.Content[offset..end]));
    }
}
