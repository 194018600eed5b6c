using Membership.V1;

namespace Membership.Cli.History;

/// <summary>Reads the event history from the command's daemon and from optional further daemons, and merges the results.</summary>
/// <param name="context">The command context, used to connect to the daemons.</param>
/// <param name="otherDaemons">The Unix sockets or remote addresses of the further daemons.</param>
internal sealed class HistoryReader(CommandContext context, IReadOnlyList<string> otherDaemons)
{
    /// <summary>
    /// A warning for each further daemon whose history could not be read. This is not an error, because a node may be down after a failure.
    /// </summary>
    public List<string> Warnings { get; } = [];

    /// <summary>Reads and merges the histories of all daemons.</summary>
    /// <exception cref="CliException">The command's own daemon does not respond.</exception>
    public async Task<MergedHistory> ReadAsync(GetHistoryRequest request, CancellationToken cancellationToken)
    {
        Warnings.Clear();
        List<GetHistoryResponse> responses = [await QueryAsync(context.Socket, request, cancellationToken)];
        foreach (var (response, problem) in await Task.WhenAll(
            otherDaemons.Select(other => TryQueryAsync(other, request, cancellationToken))))
        {
            if (response is not null) responses.Add(response);
            else Warnings.Add(problem);
        }

        return MergedHistory.Merge(responses).Latest((int)request.Last);
    }

    private async Task<(GetHistoryResponse? Answer, string Problem)> TryQueryAsync(
        string socket, GetHistoryRequest request, CancellationToken cancellationToken)
    {
        try
        {
            return (await QueryAsync(socket, request, cancellationToken), "");
        }
        catch (CliException problem)
        {
            return (null, $"cannot read the history from {socket}: {problem.Message}");
        }
    }

    private async Task<GetHistoryResponse> QueryAsync(string socket, GetHistoryRequest request, CancellationToken cancellationToken)
    {
        await using var daemon = await context.ConnectAsync(socket, cancellationToken);
        return await context.WithinTimeoutAsync("reading the history", token => daemon.History.GetAsync(request, token), cancellationToken);
    }
}
