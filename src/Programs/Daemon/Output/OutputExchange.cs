using System.Collections.Concurrent;
using Membership.Daemon.Reports;
using Membership.Daemon.Ring;
using Membership.Daemon.Views;
using Membership.KeeperContract;
using Membership.Links;
using Membership.V1;

namespace Membership.Daemon.Output;

/// <summary>Fetches a run's output from the keeper of any member, and answers the other members' questions. Thread-safe.</summary>
internal sealed class OutputExchange(DaemonContext node, MemberMessages messages, KeeperOutputClient keeper, TimeProvider time)
{
    /// <summary>The size limit of an answer. The oldest lines are dropped to meet it.</summary>
    private const int AnswerBytesMax = 4096;

    /// <summary>An upper bound for the fields of a <see cref="MemberMessage"/> around the answer.</summary>
    private const int EnvelopeBytes = 32;

    /// <summary>Longer than the keeper's time, so that a hung keeper is not mistaken for a hung node.</summary>
    private static readonly TimeSpan AnswerTimeout = KeeperOutputClient.Timeout + TimeSpan.FromSeconds(0.5);

    private readonly ConcurrentDictionary<(NodeId Node, ulong Number), TaskCompletionSource<OutputAnswer>> _pending = [];

    // An answer to an earlier run of this daemon must not match a question.
    private ulong _lastNumber = node.Identity.Incarnation.ShortId;

    /// <summary>Returns the lines or the reason why there are none, within a few seconds.</summary>
    public async Task<OutputAnswer> FetchAsync(OutputSource source)
    {
        var question = new OutputQuestion { Resource = source.Resource, Failed = source.HasFailed };
        if (source.Node == node.LocalNodeId) return await ReadLocalAsync(question);
        var quorum = node.QuorumHistory.Current?.State;
        if (quorum?.Members.Any(member => member.Node == source.Node && member.IsPresent) != true)
            return new() { Error = "that node is not a member" };
        return await AskAsync(source.Node, question);
    }

    /// <summary>Handles a message of another member. Does not block.</summary>
    public void OnMessage(NodeId from, MemberMessage message)
    {
        if (message.OutputQuestion is not null) AnswerAsync(from, message).LogOnFailure("answering a question for a resource's output");
        if (message.OutputAnswer is { } answer) _pending.GetValueOrDefault((from, message.Number))?.TrySetResult(answer);
    }

    /// <summary>Drops the oldest lines until the answer fits into a message of the ring.</summary>
    internal static OutputAnswer Shorten(OutputAnswer answer, int messageBytesMax)
    {
        var bytesMax = Math.Min(AnswerBytesMax, messageBytesMax - EnvelopeBytes);
        while (answer.Lines.Count > 0 && answer.CalculateSize() > bytesMax) answer.Lines.RemoveAt(0);
        return answer;
    }

    private async Task<OutputAnswer> AskAsync(NodeId other, OutputQuestion question)
    {
        var number = Interlocked.Increment(ref _lastNumber);
        var answer = _pending[(other, number)] = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using var limit = new CancellationTokenSource(AnswerTimeout, time);
        try
        {
            var message = new MemberMessage { To = other.Value, Number = number, OutputQuestion = question };
            return await MemberMessages.SendAsync(node.Host, message, limit.Token)
                ? await answer.Task.WaitAsync(limit.Token)
                : new() { Error = "the membership is changing, or a member does not run the cluster's protocol version" };
        }
        catch (OperationCanceledException)
        {
            return new() { Error = $"that node did not answer within {AnswerTimeout.TotalSeconds} s" };
        }
        catch (RingStoppedException)
        {
            return new() { Error = "this daemon is stopping" };
        }
        finally
        {
            _pending.TryRemove((other, number), out _);
        }
    }

    private async Task AnswerAsync(NodeId asker, MemberMessage message) => messages.Post(
        new MemberMessage { To = asker.Value, Number = message.Number, OutputAnswer = await ReadLocalAsync(message.OutputQuestion) });

    private async Task<OutputAnswer> ReadLocalAsync(OutputQuestion question) =>
        Shorten(await keeper.ReadAsync(question), node.CurrentConfiguration.Value.Ring.MessageBytesMax);
}
