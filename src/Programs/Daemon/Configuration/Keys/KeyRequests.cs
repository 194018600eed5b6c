using System.Security.Cryptography;
using Membership.Daemon.Configuration.Install;
using Membership.Daemon.Ring;
using Membership.Daemon.Views;
using Membership.Distribution;
using Membership.Links;

namespace Membership.Daemon.Configuration.Keys;

/// <summary>Starts a key rotation or the offer of a key on the ring thread, and waits for its result.</summary>
internal sealed class KeyRequests(DaemonContext node, DistributionQueue queue)
{
    private const int AttemptsMax = 20;
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(250);

    /// <summary>Replaces the key on all nodes. Returns null, or the reason why the rotation has stopped.</summary>
    public Task<string?> RotateAsync(CancellationToken cancellationToken) => RunAsync(
        static () => RandomNumberGenerator.GetHexString(2 * SHA256.HashSizeInBytes, lowercase: true),
        static (loop, id) =>
        {
            var secret = KeySealer.GenerateSecret();
            loop.Node.RotateKey(loop.Now, id, publicKey => KeySealer.Seal(secret, publicKey), loop);
        },
        cancellationToken);

    /// <summary>Returns null if every member accepts the key; otherwise the reason.</summary>
    public async Task<string?> OfferAsync(ClusterKey key, CancellationToken cancellationToken) =>
        await node.Host.QueryAsync(static ring => ring.Node.View?.Members.Count > 1, cancellationToken)
            ? await RunAsync(
                () => KeySealer.GetFingerprint(key), (loop, id) => loop.Node.OfferKey(loop.Now, id, key.Id, loop), cancellationToken)
            : null;

    /// <summary>Starts again if a change of the view or of the configuration has interrupted the request.</summary>
    private async Task<string?> RunAsync(Func<string> createId, Action<RingLoop, string> begin, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            var id = createId();
            var done = await node.Host.InvokeAsync(
                loop =>
                {
                    var awaited = queue.AwaitResult(id, out var isNew);
                    if (isNew) begin(loop, id);
                    return awaited;
                },
                cancellationToken);
            await Task.WhenAny(done, node.Host.Completion, Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, cancellationToken));
            cancellationToken.ThrowIfCancellationRequested();
            if (!done.IsCompleted) return "the daemon is stopping";
            var result = await done;
            if (result.Outcome == ApplyOutcome.Committed) return null;
            if (result.Outcome != ApplyOutcome.Unknown || attempt == AttemptsMax)
                return result.Reason.Format(node.CurrentConfiguration.NameOf).TrimEnd('.');
            await Task.Delay(RetryDelay, TimeProvider.System, cancellationToken);
        }
    }
}
