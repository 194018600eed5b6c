using System.Security.Cryptography;
using Membership.Configuration;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.Configuration.Keys;

/// <summary>Compares the loaded keys with those of the key file. Secrets are compared, never shown. All methods are pure.</summary>
internal static class KeyImpact
{
    /// <summary>Returns the difference, or null if the keys are equal.</summary>
    public static Proto.ConfigurationDifference? Compare(IReadOnlyList<ClusterKey> now, IReadOnlyList<ClusterKey> file)
    {
        var (before, after) = (Describe(now), Describe(file));
        if (before != after) return new Proto.ConfigurationDifference { What = "keys", Running = before, File = after };
        return now.All(key => file.Any(other => IsSame(other, key)))
            ? null
            : new Proto.ConfigurationDifference { What = "keys", Running = before, File = $"{after}, with different secrets" };
    }

    /// <summary>Returns an error if the file omits a key that a member still encrypts with; otherwise null.</summary>
    /// <param name="used">The key with which each member encrypts.</param>
    public static string? CheckDroppedKeys(
        IReadOnlyList<ClusterKey> now, IReadOnlyList<ClusterKey> file, IEnumerable<(NodeId Node, byte Key)> used, Func<NodeId, string> name)
    {
        var lost = used.GroupBy(static each => each.Key, static each => each.Node).FirstOrDefault(users =>
            now.FirstOrDefault(key => key.Id == users.Key) is { } known && !file.Any(key => IsSame(key, known) && !key.IsRetired));
        return lost is null
            ? null
            : $"does not contain key {lost.Key}, which is still in use by {string.Join(", ", lost.Select(name))}. "
                + "This node would drop those packets, so the keys were not changed. "
                + "Keep the old key as accepted until all nodes have loaded the new key and use it.";
    }

    /// <summary>Returns true if a node with the file's keys and a node with the loaded keys accept each other's packets.</summary>
    public static bool AreCompatible(IReadOnlyList<ClusterKey> now, IReadOnlyList<ClusterKey> file) =>
        Accepts(now, file) && Accepts(file, now);

    /// <summary>Returns the file's active key if this node does not encrypt with it yet; otherwise null.</summary>
    public static ClusterKey? FindNewActiveKey(IReadOnlyList<ClusterKey> now, IReadOnlyList<ClusterKey> file) =>
        file.FirstOrDefault(key => key.Active && !now.Any(known => known.Active && IsSame(known, key)));

    public static string DescribeRefusedKey(ClusterKey key, string refusal) =>
        $"makes key {key.Id} active, but {refusal}. This node would be cut off, so the keys were not changed. "
        + "In a managed cluster, run mbr key rotate, which also repairs this file. Otherwise copy the file to all nodes first.";

    private static bool Accepts(IReadOnlyList<ClusterKey> receiver, IReadOnlyList<ClusterKey> sender) =>
        sender.Any(used => used.Active && receiver.Any(key => !key.IsRetired && IsSame(key, used)));

    private static bool IsSame(ClusterKey one, ClusterKey other) =>
        one.Id == other.Id && CryptographicOperations.FixedTimeEquals(one.Secret, other.Secret);

    private static string Describe(IEnumerable<ClusterKey> keys) =>
        string.Join(", ", keys.OrderBy(static key => key.Id).Select(static key => $"{key.Id} {KeyFile.GetState(key)}"));
}
