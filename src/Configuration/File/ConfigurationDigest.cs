using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Membership.Configuration;

/// <summary>
/// Computes the digest of the settings that must be equal on all nodes. Nodes compare digests when they establish a link.
/// </summary>
/// <remarks>
/// The digest covers the values, not the bytes of the file, so comments, key order and <c>1s</c> versus <c>1000ms</c> make no difference.
/// Node-local settings are excluded: key and certificate paths, witness heuristics, the api and telemetry sections, and fencing, for which
/// each node uses its own file. Resources have a separate digest.
/// </remarks>
public static class ConfigurationDigest
{
    /// <summary>Returns the first eight bytes of the SHA-256 hash of <see cref="ToCanonicalText"/>.</summary>
    public static ulong Compute(ClusterConfiguration configuration) => Hash(ToCanonicalText(configuration));

    /// <summary>
    /// Returns the digest of only those settings that two nodes must share to communicate. Voting and timing settings are excluded.
    /// </summary>
    public static ulong ComputeRingDigest(ClusterConfiguration configuration) => Hash(string.Concat(
        ToCanonicalText(configuration)
            .Split('\n')
            .Where(static line => line.Split(' ')[0] is "membership" or "cluster" or "links" or "ring")
            .Select(static line => line + '\n')));

    /// <summary>
    /// Formats the cluster-wide settings as canonical text, with lines in a fixed order. <see cref="CanonicalConfigurationParser"/> parses
    /// this text.
    /// </summary>
    public static string ToCanonicalText(ClusterConfiguration c)
    {
        var text = new StringBuilder("membership 1\n");
        text.Append(CultureInfo.InvariantCulture, $"cluster {c.ClusterName}\n");
        text.Append(
            CultureInfo.InvariantCulture,
            $"timing {c.Timing.TokenTimeout.Ticks} {c.Timing.ConsensusTimeout.Ticks} {c.Timing.LinkDownTimeout.Ticks}\n");
        // Written only if set, so that a file without the key keeps its stored digest.
        if (c.Timing.CustomGrace is { } grace) text.Append(CultureInfo.InvariantCulture, $"grace {grace.Ticks}\n");
        text.Append(CultureInfo.InvariantCulture, $"links {c.LinkPolicy} {string.Join(',', c.LinkPriorities)} {c.DatagramBytesMax}\n");
        text.Append(
            CultureInfo.InvariantCulture,
            $"ring {c.Ring.MessageBytesMax} {c.Ring.QueueBytesMax} {c.Ring.WindowBytes} {c.Ring.VisitBytes} {c.Ring.PostTokenBytes} "
            + $"{c.Ring.WindowFrames}\n");
        var q = c.Quorum;
        text.Append(
            CultureInfo.InvariantCulture,
            $"quorum {q.Mode} {q.WaitForAll} {q.LastManStandingWindow.Ticks} {q.TieBreaker} {string.Join(',', q.TieBreakerNodes)} "
            + $"{q.AllowDownscale} {q.ExpectedVotes?.ToString(CultureInfo.InvariantCulture) ?? "sum"} {q.TrackExpectedVotes}\n");
        // Written only if set, so that a file without the key keeps its stored digest.
        if (q.StartWait > TimeSpan.Zero) text.Append(CultureInfo.InvariantCulture, $"start_wait {q.StartWait.Ticks}\n");
        if (q.Witness is { } w)
            text.Append(
                CultureInfo.InvariantCulture,
                $"witness {w.Host} {w.Port} {w.Algorithm} {w.Votes} {w.Timeout.Ticks} {w.TieBreaker} "
                + $"{string.Join(',', w.TieBreakerNodes)}\n");
        foreach (var node in c.Nodes.Where(static node => !node.IsNonVotingMember))
            text.Append(CultureInfo.InvariantCulture, $"node {node.Id} {node.Name} {node.Votes} {string.Join(' ', node.Links)}\n");
        return text.ToString();
    }

    private static ulong Hash(string text) => BinaryPrimitives.ReadUInt64BigEndian(SHA256.HashData(Encoding.UTF8.GetBytes(text)));
}
