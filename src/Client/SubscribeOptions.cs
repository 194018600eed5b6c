namespace Membership.Client;

/// <summary>Selects the start position and the content of a raw ring subscription.</summary>
/// <example>
/// <code>
/// await foreach (var batch in client.SubscribeAsync(new SubscribeOptions { HeadersOnly = true }, cancellationToken))
/// {
///     foreach (var item in batch) Console.WriteLine(item.Position);
/// }
/// </code>
/// </example>
public sealed record SubscribeOptions
{
    /// <summary>The position in the daemon's stream after which to resume, or 0 to start with the current view.</summary>
    public ulong AfterPosition { get; init; }

    /// <summary>The incarnation id (16 hex digits) of the daemon that issued <see cref="AfterPosition"/>. Empty skips the check.</summary>
    public string Boot { get; init; } = "";

    /// <summary>Whether to receive only views and no messages.</summary>
    public bool ViewsOnly { get; init; }

    /// <summary>Whether to receive each message's size and the first 8 bytes of its SHA-256 hash instead of its payload.</summary>
    public bool HeadersOnly { get; init; }
}
