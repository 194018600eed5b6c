using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using Membership.Client.Replicas;
using Membership.Daemon.Reports;
using Membership.Daemon.Views;
using Membership.Grpc.Errors;
using Membership.KeeperContract;
using Membership.Links;
using Membership.V1;

namespace Membership.Daemon.Replicas;

/// <summary>The answers of the members, this node first, to a question for their parked copies.</summary>
/// <param name="MissesMember">Whether a member has not answered in time.</param>
internal sealed record ParkingSurvey(IReadOnlyList<(NodeId Node, ParkedFilesAnswer Answer)> Answers, bool MissesMember)
{
    public IEnumerable<(NodeId Node, ParkedFileRecord File)> Files =>
        Answers.SelectMany(static each => each.Answer.Files.Select(file => (each.Node, file)));
}

/// <summary>Finds and reads the parked copies of all members, and answers their questions for this node's. Thread-safe.</summary>
internal sealed class ParkedFileExchange(
    DaemonContext node, MembershipStatusTracker states, MemberMessages messages, ParkedFileStore store, ParkingClock clock,
    TimeProvider time)
{
    private const int ChunkAttempts = 5;

    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(1);

    /// <summary>How long after its start a daemon expects the nodes that it has not seen yet.</summary>
    private static readonly TimeSpan StartPeriod = TimeSpan.FromMinutes(5);

    private readonly ConcurrentDictionary<ulong, ChannelWriter<(NodeId From, MemberMessage Answer)>> _pending = [];
    private readonly long _startedAt = time.GetTimestamp();

    // Holds an item while a chunk is under way. These messages precede those of clients, so each daemon asks for one at a time.
    private readonly Channel<bool> _chunkInFlight = Channel.CreateBounded<bool>(1);

    // An answer to an earlier run of this daemon must not match a question.
    private ulong _lastNumber = node.Identity.Incarnation.ShortId;

    public static RpcException CreateMissingError() =>
        RichError.Of(StatusCode.NotFound, "PARKED_COPY_MISSING", "no member has supplied an intact copy.").ToException();

    public static TimeSpan? GetAge(ParkedFileRecord file) => file.HasAgeMs ? TimeSpan.FromMilliseconds(file.AgeMs) : null;

    /// <param name="state">The name of a state's checkpoint, or empty for all states.</param>
    public async Task<ParkingSurvey> SurveyAsync(string state, CancellationToken cancellationToken)
    {
        var awaited = (node.QuorumHistory.Current?.State.View?.Members ?? []).Select(static member => member.Node)
            .Where(member => member != node.LocalNodeId).ToHashSet();
        List<(NodeId, ParkedFilesAnswer)> answers = [(node.LocalNodeId, await DescribeAsync(state, cancellationToken))];
        if (awaited.Count > 0) await AskAsync(new MemberMessage { ParkedFilesQuestion = new() { State = state } }, Take, cancellationToken);
        return new ParkingSurvey(answers, MissesMember: awaited.Count > 0);

        bool Take(NodeId from, MemberMessage answer)
        {
            if (awaited.Remove(from)) answers.Add((from, answer.ParkedFilesAnswer));
            return awaited.Count == 0;
        }
    }

    /// <summary>Returns a function that reads the next part of a member's file, and an empty one once the whole is verified.</summary>
    /// <remarks>The function throws <see cref="RpcException"/> if the member no longer supplies the file.</remarks>
    public Func<Task<ByteString>> OpenRead(NodeId holder, ParkedFileRecord file, IncrementalHash hash, CancellationToken cancellationToken)
    {
        var offset = 0L;
        return async () =>
        {
            var question = new ParkedChunkQuestion { Replica = file.Replica, Sha256 = file.Sha256, Offset = offset };
            var chunk = holder == node.LocalNodeId
                ? await ReadLocalChunkAsync(question)
                : await FetchChunkAsync(holder, question, cancellationToken);
            if (chunk is null || (chunk.IsEmpty && !file.Sha256.Span.SequenceEqual(hash.GetHashAndReset()))) throw CreateMissingError();
            hash.AppendData(chunk.Span);
            offset += chunk.Length;
            return chunk;
        };
    }

    /// <summary>Handles a message of another member. Does not block.</summary>
    public void OnMessage(NodeId from, MemberMessage message)
    {
        if (message.ParkedFilesAnswer is not null || message.ParkedChunkAnswer is not null)
            _pending.GetValueOrDefault(message.Number)?.TryWrite((from, message));
        else if (message.ParkedFilesQuestion is not null || message.ParkedChunkQuestion is not null)
            AnswerAsync(from, message).LogOnFailure("answering a question for parked copies");
    }

    public ParkedFileRecord Describe(ParkedFile file)
    {
        var record = new ParkedFileRecord { State = file.State, Replica = file.Replica.Value, Pending = !clock.CanTellAge(file.ParkedAt) };
        if (record.Pending) return record;
        record.Sha256 = file.Sha256;
        if (clock.GetAge(file.ParkedAt) is { } age) record.AgeMs = (long)age.TotalMilliseconds;
        return record;
    }

    private async Task<ParkedFilesAnswer> DescribeAsync(string state, CancellationToken cancellationToken)
    {
        var nodes = node.CurrentConfiguration.Value.Nodes;
        var awaitsNodes = time.GetElapsedTime(_startedAt) < StartPeriod
            && await node.Host.QueryAsync(_ => !nodes.All(each => states.HasBeenMember(each.Id)), cancellationToken);

        // In this order, a file that is completed meanwhile appears at least once.
        var files = store.Pending
            .Select(static each => new ParkedFileRecord { State = each.State, Replica = each.Replica.Value, Pending = true }).ToList();
        files.AddRange(store.Files.Select(Describe));
        files.RemoveAll(file => state.Length > 0 && file.State != state);
        return new ParkedFilesAnswer { AwaitsNodes = awaitsNodes, Files = { files } };
    }

    private async Task AnswerAsync(NodeId asker, MemberMessage message)
    {
        var answer = new MemberMessage { To = asker.Value, Number = message.Number };
        if (message.ParkedFilesQuestion is { } question) answer.ParkedFilesAnswer = await DescribeAsync(question.State, default);
        else answer.ParkedChunkAnswer = await ReadLocalChunkAsync(message.ParkedChunkQuestion) is { } data ? new() { Data = data } : new();
        var bytes = answer.ToByteArray();
        await node.Host.InvokeAsync(
            loop => loop.TryChargeLinkBudget(bytes.Length) && loop.Node.SendToHosts(loop.Now, bytes, loop), CancellationToken.None);
    }

    private Task<ByteString?> ReadLocalChunkAsync(ParkedChunkQuestion question) =>
        Task.Run(() => store.ReadChunk(new ReplicaId(question.Replica), question.Sha256, question.Offset), CancellationToken.None);

    private async Task<ByteString?> FetchChunkAsync(NodeId holder, ParkedChunkQuestion question, CancellationToken cancellationToken)
    {
        await _chunkInFlight.Writer.WriteAsync(true, cancellationToken);
        try
        {
            ParkedChunkAnswer? chunk = null;
            var message = new MemberMessage { To = holder.Value, ParkedChunkQuestion = question };
            for (var attempt = 0; attempt < ChunkAttempts && chunk is null; attempt++)
                await AskAsync(message, (_, answer) => (chunk = answer.ParkedChunkAnswer) is not null, cancellationToken);
            return chunk is { HasData: true } ? chunk.Data : null;
        }
        finally
        {
            _chunkInFlight.Reader.TryRead(out _);
        }
    }

    /// <summary>Passes on answers until the handler returns true, or the time is over. A repeated question keeps its number.</summary>
    private async Task AskAsync(MemberMessage question, Func<NodeId, MemberMessage, bool> take, CancellationToken cancellationToken)
    {
        if (question.Number == 0) question.Number = Interlocked.Increment(ref _lastNumber);
        var answers = Channel.CreateBounded<(NodeId From, MemberMessage Answer)>(NodeTable.NodesMax);
        using var timeout = new CancellationTokenSource(AnswerTimeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        _pending[question.Number] = answers.Writer;
        try
        {
            messages.Post(question);
            while (await answers.Reader.ReadAsync(limit.Token) is var (from, answer) && !take(from, answer)) continue;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The caller knows which answers it lacks.
        }
        finally
        {
            _pending.TryRemove(question.Number, out _);
        }
    }
}
