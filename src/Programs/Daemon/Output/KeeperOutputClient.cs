using System.Net.Sockets;
using Membership.KeeperContract;
using Membership.V1;

namespace Membership.Daemon.Output;

/// <summary>Reads a run's output from the local keeper. Each request has its own connection, so it delays no resource command.</summary>
/// <param name="directory">The directory that contains the keeper's socket.</param>
internal sealed class KeeperOutputClient(string directory, TimeProvider time)
{
    /// <summary>The time that the keeper gets for its answer. It includes the keeper's queries of the journal.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    /// <summary>The limit of concurrent requests. The keeper accepts few connections, and the daemon's session needs one.</summary>
    private const int RequestsMax = 8;

    private int _requestCount;

    /// <summary>Returns the lines or the reason why there are none, within <see cref="Timeout"/>.</summary>
    public async Task<OutputAnswer> ReadAsync(OutputQuestion question)
    {
        using var limit = new CancellationTokenSource(Timeout, time);
        try
        {
            if (Interlocked.Increment(ref _requestCount) > RequestsMax) return new() { Error = "the keeper has too many such requests" };
            await using var link = await KeeperConnection.ConnectAsync(directory, limit.Token);
            await link.SendAsync(new KeeperCommand.ReadOutput(question.Resource, question.Failed), limit.Token);
            return await link.ReadAsync(limit.Token).FirstOrDefaultAsync(limit.Token) switch
            {
                KeeperEvent.Output output => new() { Lines = { output.Lines }, Error = output.Error ?? "" },
                null => new() { Error = "the keeper closed the connection" },
                var other => new() { Error = other.DescribeAsError() },
            };
        }
        catch (Exception error) when (error is SocketException or ArgumentOutOfRangeException or OperationCanceledException)
        {
            return new() { Error = "the keeper does not respond" };
        }
        finally
        {
            Interlocked.Decrement(ref _requestCount);
        }
    }
}
