using Membership.Links;
using Membership.Totem;

namespace Membership.Cpg;

/// <summary>Knows which program is behind each group session in the view.</summary>
/// <remarks>
/// A node describes a session before its first join, and all its sessions before each join list. No membership depends on a description,
/// so these messages are applied at once, also during a join list exchange.
/// </remarks>
internal sealed class MemberDirectory(int messageBytesMax)
{
    private const int SessionsPerNodeMax = 1 << 16;

    private readonly SortedDictionary<uint, ClientDescription> _own = [];
    private readonly Dictionary<NodeId, Dictionary<uint, ClientDescription>> _byNode = [];

    public ClientDescription? Find(GroupMember member) => _byNode.GetValueOrDefault(member.Node)?.GetValueOrDefault(member.Session);

    public void Describe(uint session, ClientDescription client, ICpgEffects effects)
    {
        if (_own.TryAdd(session, client)) Submit([(session, client.ToBytes())], effects);
    }

    public void EndSession(uint session, ICpgEffects effects)
    {
        if (_own.Remove(session)) Submit([(session, [])], effects);
    }

    public void SubmitAll(ICpgEffects effects) => Submit(_own.Select(static pair => (pair.Key, pair.Value.ToBytes())), effects);

    public void RemoveAllExcept(HashSet<ViewMember> kept)
    {
        foreach (var node in _byNode.Keys.Except(kept.Select(static member => member.Node)).ToList()) _byNode.Remove(node);
    }

    /// <summary>Applies a message. Returns false if it is malformed.</summary>
    public bool Apply(NodeId sender, GroupMessageReader reader)
    {
        if (!_byNode.TryGetValue(sender, out var sessions)) _byNode[sender] = sessions = [];
        while (!reader.IsAtEnd)
        {
            var session = reader.ReadVarint();
            var bytes = reader.ReadBytes((int)Math.Min(reader.ReadVarint(), int.MaxValue));
            if (reader.HasFailed) return false;
            if (bytes.IsEmpty) sessions.Remove(session);
            else if (ClientDescription.Parse(bytes) is not { } client) return false;
            else if (sessions.Count < SessionsPerNodeMax) sessions[session] = client;
        }

        return true;
    }

    private void Submit(IEnumerable<(uint Session, byte[] Description)> sessions, ICpgEffects effects)
    {
        List<byte> message = [(byte)GroupMessageKind.Describe];
        Span<byte> header = stackalloc byte[2 * GroupWire.VarintBytesMax];
        foreach (var (session, description) in sessions)
        {
            if (message.Count + header.Length + description.Length > messageBytesMax)
            {
                effects.SubmitControl([.. message]);
                message.RemoveRange(1, message.Count - 1);
            }

            var length = GroupWire.WriteVarint(header, session);
            length += GroupWire.WriteVarint(header[length..], (uint)description.Length);
            message.AddRange(header[..length]);
            message.AddRange(description);
        }

        if (message.Count > 1) effects.SubmitControl([.. message]);
    }
}
