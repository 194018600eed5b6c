using System.Globalization;
using System.Runtime.CompilerServices;
using Grpc.Core;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Grpc.Server;
using Microsoft.AspNetCore.Routing;
using Proto = Membership.V1;

namespace Membership.Daemon.Views;

/// <summary>Implements QuorumService (proto/membership/v1/quorum.proto), which returns the current quorum state and streams its changes.</summary>
/// <remarks>The server ends all streams with UNAVAILABLE when the daemon stops.</remarks>
internal sealed class QuorumApi(RingHost host, QuorumHistory verdicts, ProtoQuorum protoQuorum, ulong boot) : Proto.QuorumService.QuorumServiceBase, IAbility
{
    void IAbility.Serve(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    /// <summary>The maximum number of concurrent quorum watches.</summary>
    public const int WatchesMax = 1024;

    private readonly StreamGate _watches = new(WatchesMax, "quorum is watched by");
    private readonly string _boot = ProtoViews.Boot(boot);

    /// <summary>The number of open quorum watches.</summary>
    public int WatchCount => _watches.Count;

    public override async Task<Proto.GetQuorumResponse> GetQuorum(Proto.GetQuorumRequest request, ServerCallContext context) =>
        new() { Quorum = protoQuorum.Of(await CurrentAsync(context.CancellationToken)) };

    public override async Task WatchQuorum(Proto.WatchQuorumRequest request, IServerStreamWriter<Proto.WatchQuorumResponse> responseStream, ServerCallContext context)
    {
        using var open = _watches.Enter();
        var after = Revisions.Resume(request.AfterRevision, request.Boot, _boot, verdicts, "quorum states");
        await foreach (var verdict in Revisions.WatchAsync(after, verdicts, "quorum states", context.CancellationToken))
            await responseStream.WriteAsync(new Proto.WatchQuorumResponse { Quorum = verdict is null ? null : protoQuorum.Of(verdict), Boot = _boot }, context.CancellationToken);
    }

    // Before the first view the history is empty, so the initial quorum state is read directly from the core.
    private async Task<Verdict> CurrentAsync(CancellationToken cancellationToken)
    {
        if (verdicts.Current is { } current) return current;
        var state = await host.QueryAsync(ring => ring.Node.Quorum, cancellationToken).OrStopped();
        return new Verdict(state, null, 0, host.Clock.Absolute(host.Clock.Now)) { Origin = host.Clock.Absolute(default) };
    }
}

/// <summary>Implements watches that resume by revision, including the errors for revisions that are unavailable.</summary>
internal static class Revisions
{
    /// <summary>Returns the revision after which a watch starts. This is the requested revision or, for a new watch or after a daemon restart, the one before the newest.</summary>
    /// <param name="after">The requested revision, or 0 to start with the newest entry.</param>
    /// <param name="boot">The incarnation id of the daemon that issued <paramref name="after"/>. An empty string skips the check.</param>
    /// <param name="ownBoot">The incarnation id of this daemon.</param>
    /// <param name="history">The history to watch.</param>
    /// <param name="what">The plural name of the entries, for error messages.</param>
    public static ulong Resume<T>(ulong after, string boot, string ownBoot, History<T> history, string what)
        where T : class, IRevisioned
    {
        if (after == 0 || (boot.Length > 0 && boot != ownBoot)) return Math.Max(history.LastRevision, 1) - 1;
        if (after > history.LastRevision)
        {
            throw ApiErrors.OutOfRange(
                "REVISION_AHEAD",
                $"revision {after} is ahead of the last revision, {history.LastRevision}. Revisions reset when the daemon restarts. Restart the watch with after_revision 0.",
                ("last_revision", Text(history.LastRevision)));
        }
        return after + 1 < history.OldestRevision ? throw Gone(after, history, what) : after;
    }

    /// <summary>Streams all entries after a revision as they are added. If none exists yet, first yields null, so that the client knows that the watch is established.</summary>
    public static async IAsyncEnumerable<T?> WatchAsync<T>(ulong after, History<T> history, string what, [EnumeratorCancellation] CancellationToken cancellationToken)
        where T : class, IRevisioned
    {
        if (after >= history.LastRevision) yield return null;
        for (var revision = after + 1; ; revision++)
        {
            await history.WaitAsync(revision - 1, cancellationToken);
            yield return history.Find(revision) ?? throw Gone(revision - 1, history, what);
        }
    }

    // Creates the error for a watch whose next entries are no longer retained.
    private static RpcException Gone<T>(ulong after, History<T> history, string what)
        where T : class, IRevisioned => ApiErrors.OutOfRange(
            "REVISION_GONE",
            $"{what} after revision {after} are no longer available. The oldest available revision is {history.OldestRevision}. Restart the watch with after_revision {history.OldestRevision - 1}, or with 0 to start from the current one.",
            ("oldest_revision", Text(history.OldestRevision)));

    private static string Text(ulong value) => value.ToString(CultureInfo.InvariantCulture);
}
