using System.Security.Cryptography;
using System.Threading.Channels;
using Grpc.Core;
using Membership.Checkpoints;
using Membership.Client.Replicas;
using Membership.Daemon.Reports;
using Membership.Daemon.Ring;
using Membership.KeeperContract;
using Membership.Links;
using Membership.V1;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Replicas;

/// <summary>Keeps each valid parked copy on two nodes (P6), and deletes those whose replica the record no longer lists (P3).</summary>
/// <param name="request">Submits a request to the checkpoints.</param>
internal sealed class ParkedFileUpkeep(
    NodeId self, ParkedFileStore store, ParkedFileExchange exchange, ParkingClock clock, MemberMessages messages,
    Func<CheckpointRequest, CancellationToken, Task<CheckpointResult>> request, ILogger logger, TimeProvider time) : IDaemonModule
{
    private const int ReviewsPerSpread = 12;

    private static readonly TimeSpan ReviewInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly Channel<bool> _stored = Channel.CreateBounded<bool>(1);
    private CancellationToken _stopping;

    public IEnumerable<Task> Start(CancellationToken cancellationToken) => [RunAsync(_stopping = cancellationToken)];

    /// <summary>Begins to look after a file that a client has parked. Returns once a second node has it, or none will take it.</summary>
    public Task AdoptAsync(ParkedFile file, CancellationToken cancellationToken)
    {
        _stored.Writer.TryWrite(true);
        return SpreadAsync(file, cancellationToken);
    }

    /// <summary>Handles a message of another member. Does not block.</summary>
    public void OnMessage(NodeId from, MemberMessage message)
    {
        if (message.ParkedFileOffer is { } offer) FetchAsync(from, offer).LogOnFailure("fetching a parked copy");
    }

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            for (var review = 1; ; review++)
            {
                if (!store.Files.Any()) await _stored.Reader.ReadAsync(cancellationToken);
                await Task.Delay(ReviewInterval, time, cancellationToken);
                foreach (var file in store.Files)
                {
                    if (await TryDiscardAsync(file, cancellationToken)) store.Delete(file.Replica);
                    else if (review % ReviewsPerSpread == 1) await SpreadAsync(file, cancellationToken);
                }
            }
        }
        catch (Exception stopping) when (stopping is OperationCanceledException or RpcException or RingStoppedException)
        {
            // The daemon or its ring thread is stopping.
        }
    }

    /// <summary>Retires the replica of a file if it is not listed. The write also defeats a proposal that would still list it.</summary>
    private async Task<bool> TryDiscardAsync(ParkedFile file, CancellationToken cancellationToken)
    {
        var read = await request(new CheckpointRequest(CheckpointAction.Get, file.State), cancellationToken);
        if (read.Outcome != CheckpointOutcome.Done) return false;
        if (read.Entries is not [var stored] || ReplicaRecord.TryParse(stored.Value, stored.MayBeStale) is not { } record) return true;
        return !record.Lists(file.Replica)
            && (await request(ReplicaExitMonitor.CreateRemoval(stored, record, file.Replica), cancellationToken)).Outcome
                == CheckpointOutcome.Done;
    }

    private async Task SpreadAsync(ParkedFile file, CancellationToken cancellationToken)
    {
        HashSet<NodeId> asked = [self];
        while (store.Find(file.Replica) == file && exchange.Describe(file) is { Pending: false } offer)
        {
            var survey = await exchange.SurveyAsync(file.State, cancellationToken);
            var others = survey.Files.Where(each => each.Node != self && each.File.Replica == offer.Replica).ToList();
            if (others.Exists(static each => !each.File.Pending)) return;
            if (others.Count == 0 && !survey.MissesMember)
            {
                if (survey.Answers.Select(static each => each.Node).Except(asked).Take(1).ToList() is not [var next]) return;
                asked.Add(next);
                messages.Post(new MemberMessage { To = next.Value, ParkedFileOffer = offer });
            }
            await Task.Delay(PollInterval, time, cancellationToken);
        }
    }

    // The file counts as pending before this method first returns, so the holder's next question already finds it.
    private async Task FetchAsync(NodeId holder, ParkedFileRecord offer)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var parkedAt = clock.Date(ParkedFileExchange.GetAge(offer));
        try
        {
            var readNext = exchange.OpenRead(holder, offer, hash, _stopping);
            await store.StoreAsync(offer.State, new ReplicaId(offer.Replica), readNext, parkedAt);
            _stored.Writer.TryWrite(true);
        }
        catch (RpcException failure)
        {
            var state = Printable.Escape(ReplicaNames.GetShortName(offer.State));
            Log.ParkedCopyNotFetched(logger, state, failure.Status.Detail);
        }
        catch (OperationCanceledException)
        {
            // The daemon is stopping.
        }
    }
}
