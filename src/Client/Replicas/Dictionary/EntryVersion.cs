namespace Membership.Client;

/// <summary>Identifies one write of a key in a <see cref="ReplicatedDictionary{TValue}"/>, alike on all replicas.</summary>
/// <remarks>
/// Versions have no order. Each write gives the entry another version, even if it restores a former value. A version from a lost
/// generation never matches another value.
/// </remarks>
/// <param name="Value">An opaque number, which may be passed to other processes, for example as an HTTP entity tag.</param>
public readonly record struct EntryVersion(long Value)
{
    /// <summary>The version of a key that does not exist.</summary>
    public static EntryVersion None => default;
}
