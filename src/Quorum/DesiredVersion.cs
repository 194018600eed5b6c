namespace Membership.Quorum;

/// <summary>The version of the managed configuration that every managed node must install.</summary>
/// <remarks>
/// The desired version is part of the voting configuration, so it is persisted and committed in the same way. Interrupted rounds can leave
/// different bundles pending under one version, and one of them may have been committed by a node that is now absent. As in Paxos, the next
/// primary view therefore adopts the bundle with the highest ballot and proposes it again under its own ballot (invariant I71).
/// </remarks>
/// <param name="Version">The number of the version, from 1.</param>
/// <param name="Digest">The SHA-256 of the bundle, in lower-case hexadecimal.</param>
/// <param name="Author">The account and node that applied the bundle.</param>
public sealed record DesiredVersion(ulong Version, string Digest, string Author)
{
    /// <summary>The length of <see cref="Digest"/> in characters.</summary>
    public const int DigestLength = 64;

    /// <summary>
    /// The number of the prepare round that preceded the last proposal of this version; 0 until one has completed. A quorum has persisted
    /// that number, so every later primary view has a higher ballot.
    /// </summary>
    public ulong Ballot { get; init; }

    /// <summary>Returns true if the text has the form of a <see cref="Digest"/>. Hosts use digests as file names.</summary>
    public static bool IsDigest(string text) => text is { Length: DigestLength } && text.All(char.IsAsciiHexDigitLower);

    /// <summary>Orders by version and then by ballot. Null sorts first.</summary>
    internal static int Compare(DesiredVersion? left, DesiredVersion? right)
    {
        if (left is null || right is null) return (left is not null).CompareTo(right is not null);
        var order = (left.Version, left.Ballot).CompareTo((right.Version, right.Ballot));
        return order != 0 ? order : string.CompareOrdinal(left.Digest, right.Digest);
    }

    /// <summary>Returns the newest desired version of the configurations, or null if they have none.</summary>
    internal static DesiredVersion? FindNewest(IEnumerable<VotingConfiguration> configurations) =>
        configurations.Select(static voting => voting.Desired).Max(Comparer<DesiredVersion?>.Create(Compare));

    internal static void Write(StateWriter writer, DesiredVersion? desired)
    {
        writer.WriteUInt64(desired?.Version ?? 0);
        if (desired is null) return;
        writer.WriteString(desired.Digest);
        writer.WriteString(desired.Author);
        writer.WriteUInt64(desired.Ballot);
    }

    internal static DesiredVersion? Read(ref StateReader reader)
    {
        var version = reader.ReadUInt64();
        if (version == 0) return null;
        var desired = new DesiredVersion(version, reader.ReadString(), reader.ReadString()) { Ballot = reader.ReadUInt64() };
        if (!IsDigest(desired.Digest)) reader.MarkFailed();
        return desired;
    }
}
