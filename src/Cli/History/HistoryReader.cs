using Membership.V1;

namespace Membership.Cli.History;

/// <summary>Reads the event history from the command's daemon and from optional further daemons, and merges the results.</summary>
/// <param name="context">The command context, used to connect to the daemons.</param>
/// <param name="others">The Unix sockets or remote addresses of the further daemons.</param>
internal sealed class HistoryReader(CommandContext context, IReadOnlyList<string> others)
{
    /// <summary>A warning for each further daemon whose history could not be read. This is not an error, because a node may be down after a failure.</summary>
    public List<string> Silent { get; } = [];

    /// <summary>Reads and merges the histories of all daemons.</summary>
    /// <exception cref="CliException">The command's own daemon does not respond.</exception>
    public async Task<JoinedHistory> ReadAsync(GetHistoryRequest request, CancellationToken cancellationToken)
    {
        Silent.Clear();
        List<GetHistoryResponse> told = [await AskAsync(context.Socket, request, cancellationToken)];
        foreach (var (answer, problem) in await Task.WhenAll(others.Select(other => TryAsync(other, request, cancellationToken))))
        {
            if (answer is not null) told.Add(answer);
            else Silent.Add(problem);
        }

        return JoinedHistory.Of(told).Latest((int)request.Last);
    }

    private async Task<(GetHistoryResponse? Answer, string Problem)> TryAsync(string socket, GetHistoryRequest request, CancellationToken cancellationToken)
    {
        try
        {
            return (await AskAsync(socket, request, cancellationToken), "");
        }
        catch (CliException problem)
        {
            return (null, $"cannot read the history from {socket}: {problem.Message}");
        }
    }

    private async Task<GetHistoryResponse> AskAsync(string socket, GetHistoryRequest request, CancellationToken cancellationToken)
    {
        await using var daemon = await context.ConnectAsync(socket, cancellationToken);
        return await context.WithinTimeoutAsync("reading the history", token => daemon.History.GetAsync(request, token), cancellationToken);
    }
}
