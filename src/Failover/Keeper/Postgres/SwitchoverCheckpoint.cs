namespace Membership.Keeper.Postgres;

/// <summary>The checkpoint before a planned stop. Clients are served meanwhile, and the shutdown then has little left to write.</summary>
internal sealed class SwitchoverCheckpoint(ServerConnection connection, Action<string> log, TimeProvider time)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);

    /// <summary>Covers the stops of the resources that run with the primary.</summary>
    private static readonly TimeSpan Validity = TimeSpan.FromMinutes(2);

    private Task? _work;
    private long _endedAt;

    public bool IsRunning => _work is { IsCompleted: false };

    public bool IsFresh => _work is { IsCompleted: true } && time.GetElapsedTime(_endedAt) < Validity;

    public void Begin()
    {
        if (!IsRunning && !IsFresh) _work = RunAsync();
    }

    private async Task RunAsync()
    {
        try
        {
            await connection.QuerySeparatelyAsync(["checkpoint"], [], Timeout, CancellationToken.None);
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            log($"the stop goes ahead without a checkpoint: {e.Message}");
        }

        _endedAt = time.GetTimestamp();
    }
}
