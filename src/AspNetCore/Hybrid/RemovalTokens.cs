using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Microsoft.Extensions.Caching.Distributed;

namespace Membership.AspNetCore.Hybrid;

/// <summary>Keeps a random token in the second level for each tag and each loaded key. A removal replaces or deletes it.</summary>
/// <remarks>
/// An entry records the tokens as they were before its factory began, and counts only while all are unchanged. No token is written twice,
/// so this holds for any order of writes, for an instance that knows of no removal, and for a cache that evicts tokens.
/// </remarks>
internal sealed class RemovalTokens(IDistributedCache cache)
{
    private const string TagPrefix = "__MBR_TAG__", KeyPrefix = "__MBR_KEY__";

    /// <summary>A tag's token may be shared by entries that live longer than the one that has created it.</summary>
    private static readonly TimeSpan TagIdleMin = TimeSpan.FromDays(1);

    /// <summary>A token is created before its entry, by as long as the factory takes.</summary>
    private static readonly TimeSpan LoadAllowance = TimeSpan.FromMinutes(1);

    /// <summary>Returns the current tokens, and creates those that are missing.</summary>
    /// <param name="key">Null for a value that is set, which is as new as any removal of its key before the write.</param>
    public Task<string[]> CaptureAsync(string[] tags, string? key, TimeSpan lifetime, CancellationToken cancellationToken) =>
        Task.WhenAll(ListNames(tags, key).Select(async name =>
            await ReadAsync(name, cancellationToken).ConfigureAwait(false)
            ?? await ReplaceAsync(name, lifetime, cancellationToken).ConfigureAwait(false)));

    public async Task<bool> AreCurrentAsync(string[] tokens, string[] tags, string key, CancellationToken cancellationToken)
    {
        var names = ListNames(tags, tokens.Length > tags.Length + 1 ? key : null);
        return (await Task.WhenAll(names.Select(name => ReadAsync(name, cancellationToken))).ConfigureAwait(false)).SequenceEqual(tokens);
    }

    /// <summary>A tag gets a new token at once, because its next loads would otherwise overwrite each other's.</summary>
    public Task RemoveAsync(Removal removal, CancellationToken cancellationToken) => Task.WhenAll(
        removal.Keys.Select(key => cache.RemoveAsync(GetName(KeyPrefix, key), cancellationToken))
            .Concat(removal.Tags.Select(tag => ReplaceAsync(GetName(TagPrefix, tag), TimeSpan.Zero, cancellationToken))));

    private static IEnumerable<string> ListNames(string[] tags, string? key) =>
        tags.Prepend(Removal.Wildcard).Select(static tag => GetName(TagPrefix, tag)).Concat(key is null ? [] : [GetName(KeyPrefix, key)]);

    /// <summary>The hash makes any tag a valid key of any cache.</summary>
    private static string GetName(string prefix, string text) =>
        prefix + Convert.ToHexString(SHA256.HashData(MemoryMarshal.AsBytes(text.AsSpan())).AsSpan(0, 16));

    private async Task<string?> ReadAsync(string name, CancellationToken cancellationToken) =>
        await cache.GetAsync(name, cancellationToken).ConfigureAwait(false) is { } token ? Convert.ToHexString(token) : null;

    private async Task<string> ReplaceAsync(string name, TimeSpan lifetime, CancellationToken cancellationToken)
    {
        var idle = name.StartsWith(TagPrefix, StringComparison.Ordinal) && lifetime < TagIdleMin ? TagIdleMin : lifetime;
        byte[] token = RandomNumberGenerator.GetBytes(12);
        await cache.SetAsync(name, token, new() { SlidingExpiration = idle + LoadAllowance }, cancellationToken).ConfigureAwait(false);
        return Convert.ToHexString(token);
    }
}
