namespace Membership.Client;

/// <summary>
/// Work that runs in one process of the cluster at a time: the holder of a lock. It needs no cluster configuration. Register it with
/// <c>AddClusterSingleton</c>.
/// </summary>
/// <example>
/// <code>
/// sealed class Mailer(Outbox outbox) : IClusterSingleton
/// {
///     public async Task RunAsync(HeldLock held, CancellationToken cancellationToken)
///     {
///         await foreach (var mail in outbox.ReadAllAsync(cancellationToken)) await mail.SendAsync(held.FencingToken, cancellationToken);
///     }
/// }
/// </code>
/// </example>
public interface IClusterSingleton
{
    /// <summary>Does the work until canceled, and must then return promptly. Another process starts once the lock is free.</summary>
    /// <remarks>If the method returns or throws earlier, the lock is released and requested again after a delay.</remarks>
    /// <param name="held">
    /// The held lock. Its fencing token increases with each start in any process, and exceeds 2^53: see
    /// <see cref="HeldLock.FencingToken"/>.
    /// </param>
    /// <param name="cancellationToken">Canceled when the lock is lost or the host stops.</param>
    Task RunAsync(HeldLock held, CancellationToken cancellationToken);
}
