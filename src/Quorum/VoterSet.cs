using System.Diagnostics.CodeAnalysis;

namespace Membership.Quorum;

/// <summary>
/// The voting nodes and the quorum options, as defined by one configuration file. One voter set is active cluster-wide. Like votes, it
/// changes by joint consensus.
/// </summary>
public sealed class VoterSet : IEquatable<VoterSet>, IComparable<VoterSet>
{
    private readonly byte[] _bytes;

    /// <param name="options">The quorum options. <see cref="QuorumOptions.Self"/> is ignored.</param>
    /// <param name="text">The cluster-wide part of the configuration file. Quorum stores and compares it; only the host parses it.</param>
    public VoterSet(QuorumOptions options, string text)
    {
        (Options, ClusterConfigurationText) = (options, text);
        var writer = new StateWriter();
        writer.WriteQuorumOptions(options);
        writer.WriteString(text);
        _bytes = writer.ToArray();
    }

    /// <summary>The voters and the other quorum options.</summary>
    public QuorumOptions Options { get; }

    /// <summary>The cluster-wide part of the configuration file, opaque to quorum.</summary>
    public string ClusterConfigurationText { get; }

    /// <summary>The serialized form, used on the wire and on disk.</summary>
    internal ReadOnlySpan<byte> SerializedBytes => _bytes;

    public bool Equals([NotNullWhen(true)] VoterSet? other) => other is not null && _bytes.AsSpan().SequenceEqual(other._bytes);

    public override bool Equals(object? obj) => Equals(obj as VoterSet);

    public override int GetHashCode()
    {
        var hash = default(HashCode);
        hash.AddBytes(_bytes);
        return hash.ToHashCode();
    }

    /// <summary>
    /// Orders voter sets by their bytes. The order is arbitrary but fixed, so all nodes pick the same one of two conflicting sets.
    /// </summary>
    public int CompareTo(VoterSet? other) => other is null ? 1 : _bytes.AsSpan().SequenceCompareTo(other._bytes);

    /// <summary>Parses the format of <see cref="SerializedBytes"/>. Returns null if the input is malformed.</summary>
    /// <param name="known">An earlier result, which is reused if the bytes are the same. All members usually send the same.</param>
    internal static VoterSet? Read(ReadOnlySpan<byte> bytes, VoterSet? known = null)
    {
        if (known is not null && bytes.SequenceEqual(known._bytes)) return known;
        var reader = new StateReader(bytes);
        var options = reader.ReadQuorumOptions();
        var text = reader.ReadString();
        return reader.IsComplete ? new VoterSet(options, text) : null;
    }

    public static bool operator ==(VoterSet? left, VoterSet? right) => left is null ? right is null : left.Equals(right);

    public static bool operator !=(VoterSet? left, VoterSet? right) => !(left == right);

    public static bool operator <(VoterSet? left, VoterSet? right) => Compare(left, right) < 0;

    public static bool operator >(VoterSet? left, VoterSet? right) => Compare(left, right) > 0;

    public static bool operator <=(VoterSet? left, VoterSet? right) => Compare(left, right) <= 0;

    public static bool operator >=(VoterSet? left, VoterSet? right) => Compare(left, right) >= 0;

    /// <summary>Compares like <see cref="CompareTo"/>, with null sorting first.</summary>
    public static int Compare(VoterSet? left, VoterSet? right) => left is null ? (right is null ? 0 : -1) : left.CompareTo(right);
}
