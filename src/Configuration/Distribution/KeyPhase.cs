using Membership.Links;

namespace Membership.Distribution;

/// <summary>The phases of a key rotation in their order, and the question that precedes a manual change of the active key.</summary>
public enum KeyPhase : byte
{
    /// <summary>Report a <see cref="KeyInventory"/>. A survey ends any earlier rotation.</summary>
    Survey = 1,

    /// <summary>Accept the new key, and delete the keys with which no node encrypts.</summary>
    Add = 2,

    /// <summary>Encrypt with the new key.</summary>
    Activate = 3,

    /// <summary>Accept no other key.</summary>
    Retire = 4,

    /// <summary>Confirm that the key with this fingerprint is accepted, because the sender is about to encrypt with it.</summary>
    Offer = 5,
}

/// <summary>The keys of one node, in its daemon and in its key file.</summary>
/// <param name="Ids">All keys.</param>
/// <param name="ActiveIds">The keys with which it encrypts now or would encrypt after a restart.</param>
/// <param name="PublicKey">A temporary key, for which the new cluster key is sealed.</param>
public sealed record KeyInventory(byte[] Ids, byte[] ActiveIds, byte[] PublicKey)
{
    public static KeyInventory Empty { get; } = new([], [], []);

    public static KeyInventory Of(IReadOnlyList<ClusterKey> keys, byte[] publicKey) =>
        new([.. keys.Select(static key => key.Id)], [.. keys.Where(static key => key.Active).Select(static key => key.Id)], publicKey);
}

/// <summary>A new cluster key that only one node can open. The old key alone does not reveal it.</summary>
public sealed record KeyEnvelope(NodeId Node, byte[] Content);
