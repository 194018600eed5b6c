using Membership.Linux;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Configuration;

/// <summary>Closes the configuration file to other users, whoever has written it. Polls, because an editor sends no signal.</summary>
/// <param name="file">The absolute path of the configuration file.</param>
/// <param name="askKeeper">Has the keeper change the mode, which the daemon's sandbox may forbid. Returns null or an error.</param>
internal sealed class ConfigurationFileGuard(
    string file, Func<string, CancellationToken, Task<string?>> askKeeper, ILogger logger, TimeProvider time) : IDaemonModule
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private bool _hasLoggedFailure;

    public IEnumerable<Task> Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    public async Task CheckAsync(CancellationToken cancellationToken)
    {
        if (!PrivateFile.IsExposed(file)) return;
        var error = await RestrictAsync(cancellationToken);
        if (error is null) Log.ConfigurationRestricted(logger, file);
        else if (!_hasLoggedFailure) Log.ConfigurationExposed(logger, file, error);
        _hasLoggedFailure = error is not null;
    }

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        await Task.Yield();   // a hung disk must not delay the start of other modules
        var timer = new HousekeepingTimer(Interval, time);
        try
        {
            do await CheckAsync(cancellationToken);
            while (await timer.WaitForNextTickAsync(cancellationToken));
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The daemon is shutting down.
        }
    }

    private async Task<string?> RestrictAsync(CancellationToken cancellationToken)
    {
        try
        {
            PrivateFile.Restrict(file);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            if (await askKeeper(file, cancellationToken) is { } refusal) return refusal;
        }

        return PrivateFile.IsExposed(file) ? "its file system ignores the change" : null;
    }
}
