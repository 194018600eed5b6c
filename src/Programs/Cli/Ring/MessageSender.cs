using System.Security.Cryptography;
using System.Threading.Channels;
using Membership.Client;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Ring;

/// <summary>
/// The messages to send: either one given payload, or <paramref name="Count"/> payloads of <paramref name="Size"/> bytes generated from a
/// seed.
/// </summary>
/// <param name="FixedPayload">The payload from standard input, or null.</param>
/// <param name="Count">The number of messages.</param>
/// <param name="Size">The size of each generated payload, in bytes.</param>
/// <param name="Seed">The seed for the generated payloads.</param>
/// <param name="Rate">Messages per second. 0 sends as fast as the daemon accepts them.</param>
/// <param name="Level">The delivery guarantee: agreed or safe.</param>
internal sealed record SendPlan(byte[]? FixedPayload, long Count, int Size, ulong Seed, double Rate, DeliveryLevel Level)
{
    /// <summary>Returns the payload of message <paramref name="number"/>, counting from 0.</summary>
    public byte[] GetPayload(long number)
    {
        if (FixedPayload is not null)
            return FixedPayload;
        var payload = new byte[Size];
        PayloadGenerator.Fill(payload, Seed, (ulong)number);
        return payload;
    }
}

/// <summary>
/// Sends a message and completes when the next one may be sent. The result is a function that waits for the message's receipt.
/// </summary>
internal delegate ValueTask<Func<Task<MulticastReceipt>>> PostMessage(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken);

/// <summary>Sends messages on the raw ring or to a group and prints a line for each receipt, in send order.</summary>
internal sealed class MessageSender(CommandContext context, MembershipClient daemon, SendPlan plan)
{
    /// <summary>The maximum number of sent messages whose receipt has not been printed yet. At this limit, sending waits.</summary>
    public const int OutstandingMax = 8192;

    private readonly Channel<PendingMessage> _outstanding = Channel.CreateBounded<PendingMessage>(new BoundedChannelOptions(OutstandingMax)
    {
        SingleReader = true,
        SingleWriter = true,
        FullMode = BoundedChannelFullMode.Wait,
    });

    private long _failedMessageCount;
    private string _firstFailure = "";
    private string _checkedRing = "";
    private bool _isMinority;

    private readonly record struct PendingMessage(int Size, ulong Sha, Func<Task<MulticastReceipt>> Receipt);

    /// <summary>Sends all messages and returns when every message has its receipt.</summary>
    public async Task<int> RunAsync(PostMessage post, CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using var lines = new OutputLineBuffer(context.Host.OutputStream);
        var sending = SendAllAsync(post, stop.Token);
        try
        {
            await PrintAllReceiptsAsync(lines, stop.Token);
            await sending;
        }
        finally
        {
            await lines.FlushAsync(CancellationToken.None);
            await stop.CancelAsync();
            await sending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        if (_failedMessageCount > 0)
            throw new CliException(
                ErrorCatalogue.SendFailed, ("failed", _failedMessageCount), ("total", plan.Count), ("detail", _firstFailure));
        return ExitCode.Ok;
    }

    private async Task SendAllAsync(PostMessage post, CancellationToken cancellationToken)
    {
        try
        {
            var started = context.Host.Time.GetTimestamp();
            for (long sent = 0; sent < plan.Count; sent++)
            {
                await WaitUntilDueAsync(sent, started, cancellationToken);
                var payload = plan.GetPayload(sent);
                var receipt = await post(payload, cancellationToken);
                await _outstanding.Writer.WriteAsync(
                    new PendingMessage(payload.Length, ComputeDigestPrefix(payload), receipt), cancellationToken);
            }
            _outstanding.Writer.Complete();
        }
        catch (Exception error)
        {
            _outstanding.Writer.TryComplete(error); // The receipt loop ends with the same error.
            throw;
        }
    }

    private async ValueTask WaitUntilDueAsync(long number, long started, CancellationToken cancellationToken)
    {
        if (plan.Rate <= 0)
            return;
        while (context.Host.Time.GetElapsedTime(started).TotalSeconds is var elapsed && elapsed * plan.Rate < number)
            await Task.Delay(TimeSpan.FromSeconds(Math.Max(0.001, (number / plan.Rate) - elapsed)), context.Host.Time, cancellationToken);
    }

    private async Task PrintAllReceiptsAsync(OutputLineBuffer lines, CancellationToken cancellationToken)
    {
        var writer = new RingEventWriter(lines, context.Json);
        var sha = new byte[EventLineWriter.DigestPrefixBytes];
        while (await _outstanding.Reader.WaitToReadAsync(cancellationToken))
        {
            while (_outstanding.Reader.TryRead(out var sent))
            {
                var pending = sent.Receipt();
                if (!pending.IsCompleted)
                    await lines.FlushAsync(cancellationToken);
                var receipt = await context.WithinTimeoutAsync("waiting for a receipt", _ => pending, cancellationToken);
                System.Buffers.Binary.BinaryPrimitives.WriteUInt64BigEndian(sha, sent.Sha);
                if (receipt.Failure is null && receipt.RingId != _checkedRing) await CheckQuorumAsync(receipt.RingId, cancellationToken);
                writer.WriteReceipt(receipt, sent.Size, sha, _isMinority);
                if (receipt.Failure is { } failure && _failedMessageCount++ == 0)
                    _firstFailure = failure;
                if (lines.IsFull)
                    await lines.FlushAsync(cancellationToken);
            }
        }
    }

    /// <summary>Messages are delivered without quorum too, but then only within this partition.</summary>
    private async Task CheckQuorumAsync(string ring, CancellationToken cancellationToken)
    {
        var quorum = await context.WithinTimeoutAsync("reading quorum", daemon.GetQuorumAsync, cancellationToken);
        (_checkedRing, _isMinority) = (ring, quorum is { Quorate: false, Synchronizing: false });
        if (!_isMinority) return;
        var members = NameListFormatter.Join([.. quorum.Members.Where(static each => each.Present).Select(static each => each.Name)]);
        context.Warn($"this partition has no quorum, so only a minority got the message: {members}");
    }

    private static ulong ComputeDigestPrefix(ReadOnlySpan<byte> payload)
    {
        Span<byte> sha = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(payload, sha);
        return System.Buffers.Binary.BinaryPrimitives.ReadUInt64BigEndian(sha);
    }
}
