namespace Membership.Client;

/// <summary>Work that one program of the cluster does at a time: whoever has a lock. Nothing is configured for it. Registered with <c>AddClusterSingleton</c>.</summary>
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
    /// <summary>Works until cancelled, and then ends soon: another program begins when the lock is free.</summary>
    /// <remarks>Whoever returns or throws earlier gives the lock back, and wants it again after a pause.</remarks>
    /// <param name="held">
    /// The lock; its token rises with each start, in whatever program it is. Tokens exceed 2^53: see <see cref="HeldLock.FencingToken"/>.
    /// </param>
    /// <param name="cancellationToken">Cancelled when the lock is lost, and when the program ends.</param>
    Task RunAsync(HeldLock held, CancellationToken cancellationToken);
}
