using System.Globalization;
using System.Runtime.CompilerServices;
using Grpc.Core;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Grpc.Server;
using Microsoft.AspNetCore.Routing;
using Proto = Membership.V1;

namespace Membership.Daemon.Views;

/// <summary>
/// Implements QuorumService (proto/membership/v1/quorum.proto), which returns the current quorum state and streams its changes.
/// </summary>
/// <remarks>The server ends all streams with UNAVAILABLE when the daemon stops.</remarks>
internal sealed class QuorumApi(RingHost host, QuorumHistory quorumHistory, QuorumProtoMapper protoQuorum, ulong incarnationId)
    : Proto.QuorumService.QuorumServiceBase, IDaemonModule
{
    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    /// <summary>The maximum number of concurrent quorum watches.</summary>
    public const int WatchesMax = 1024;

    private readonly StreamLimiter _watches = new(WatchesMax, "quorum is watched by");
    private readonly string _incarnationId = ViewProtoMapper.FormatIncarnationId(incarnationId);

    /// <summary>The number of open quorum watches.</summary>
    public int WatchCount => _watches.OpenCount;

    public override async Task<Proto.GetQuorumResponse> GetQuorum(Proto.GetQuorumRequest request, ServerCallContext context) =>
        new() { Quorum = protoQuorum.ToProto(await GetCurrentAsync(context.CancellationToken)) };

    public override async Task WatchQuorum(
        Proto.WatchQuorumRequest request, IServerStreamWriter<Proto.WatchQuorumResponse> responseStream, ServerCallContext context)
    {
        using var open = _watches.AdmitStream();
        var after = RevisionWatch.GetStartRevision(request.AfterRevision, request.Boot, _incarnationId, quorumHistory, "quorum states");
        await foreach (var entry in RevisionWatch.WatchAsync(after, quorumHistory, "quorum states", context.CancellationToken))
            await responseStream.WriteAsync(
                new Proto.WatchQuorumResponse { Quorum = entry is null ? null : protoQuorum.ToProto(entry), Boot = _incarnationId },
                context.CancellationToken);
    }

    // Before the first view the history is empty, so the initial quorum state is read directly from the core.
    private async Task<QuorumHistoryEntry> GetCurrentAsync(CancellationToken cancellationToken)
    {
        if (quorumHistory.Current is { } current) return current;
        var state = await host.QueryAsync(ring => ring.Node.Quorum, cancellationToken).WithStoppedAsRpcError();
        return new QuorumHistoryEntry(
            state, null, 0, host.Clock.ToMonotonicNanoseconds(host.Clock.Now))
        { ClockOrigin = host.Clock.ToMonotonicNanoseconds(default) };
    }
}

/// <summary>Implements watches that resume by revision, including the errors for revisions that are unavailable.</summary>
internal static class RevisionWatch
{
    /// <summary>
    /// Returns the revision after which a watch starts. This is the requested revision or, for a new watch or after a daemon restart, the
    /// one before the newest.
    /// </summary>
    /// <param name="after">The requested revision, or 0 to start with the newest entry.</param>
    /// <param name="incarnationId">
    /// The incarnation id of the daemon that issued <paramref name="after"/>. An empty string skips the check.
    /// </param>
    /// <param name="localIncarnationId">The incarnation id of this daemon.</param>
    /// <param name="history">The history to watch.</param>
    /// <param name="entriesName">The plural name of the entries, for error messages.</param>
    public static ulong GetStartRevision<T>(
        ulong after, string incarnationId, string localIncarnationId, RevisionHistory<T> history, string entriesName)
        where T : class, IRevisioned
    {
        if (after == 0 || (incarnationId.Length > 0 && incarnationId != localIncarnationId)) return Math.Max(history.LastRevision, 1) - 1;
        if (after > history.LastRevision)
        {
            throw ApiErrors.OutOfRange(
                "REVISION_AHEAD",
                $"revision {after} is ahead of the last revision, {history.LastRevision}. Revisions reset when the daemon restarts. "
                + $"Restart the watch with after_revision 0.",
                ("last_revision", Format(history.LastRevision)));
        }
        return after + 1 < history.OldestRevision ? throw RevisionGoneError(after, history, entriesName) : after;
    }

    /// <summary>
    /// Streams all entries after a revision as they are added. If none exists yet, first yields null, so that the client knows that the
    /// watch is established.
    /// </summary>
    public static async IAsyncEnumerable<T?> WatchAsync<T>(
        ulong after, RevisionHistory<T> history, string entriesName, [EnumeratorCancellation] CancellationToken cancellationToken)
        where T : class, IRevisioned
    {
        if (after >= history.LastRevision) yield return null;
        for (var revision = after + 1; ; revision++)
        {
            await history.WaitForNewerRevisionAsync(revision - 1, cancellationToken);
            yield return history.Find(revision) ?? throw RevisionGoneError(revision - 1, history, entriesName);
        }
    }

    // Creates the error for a watch whose next entries are no longer retained.
    private static RpcException RevisionGoneError<T>(ulong after, RevisionHistory<T> history, string entriesName)
        where T : class, IRevisioned => ApiErrors.OutOfRange(
            "REVISION_GONE",
            $"{entriesName} after revision {after} are no longer available. The oldest available revision is {history.OldestRevision}. "
            + $"Restart the watch with after_revision {history.OldestRevision - 1}, or with 0 to start from the current one.",
            ("oldest_revision", Format(history.OldestRevision)));

    private static string Format(ulong value) => value.ToString(CultureInfo.InvariantCulture);
}
