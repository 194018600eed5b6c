using Membership.Keeper.Processes;

namespace Membership.Keeper.Resources;

/// <summary>The settings of a <c>hook</c> resource.</summary>
/// <param name="Started">The command to run when this node has acquired the resources that the hook belongs to, or null for none.</param>
/// <param name="Stopped">The command to run when this node releases those resources, or null for none.</param>
/// <param name="Environment">Environment variables in addition to those inherited from the keeper.</param>
internal sealed record HookSettings(IReadOnlyList<string>? Started = null, IReadOnlyList<string>? Stopped = null, IReadOnlyDictionary<string, string>? Environment = null)
{
    private static readonly SettingsText Text = new("hook");

    /// <summary>Parses and validates the settings from JSON.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static HookSettings Parse(string text)
    {
        var settings = Text.Read(text, SettingsJsonContext.Default.HookSettings);
        Text.Expect(settings.Started is null or [['/', ..], ..] && settings.Stopped is null or [['/', ..], ..], "started and stopped must begin with the absolute path of a program");
        Text.Expect(settings.Started is not null || settings.Stopped is not null, "at least one of started and stopped is required");
        Text.ExpectPassable(settings.Environment, (settings.Started ?? []).Concat(settings.Stopped ?? []));
        return settings;
    }
}

/// <summary>The <c>hook</c> resource type: runs a command when this node acquires or releases the resources that the hook is colocated with. A failed hook is only logged.</summary>
/// <param name="mark">The environment variable (NAME=VALUE) that identifies the hook's processes.</param>
/// <param name="isDone">For an adopted hook, whether the previous keeper saw <c>started</c> finish. An interrupted <c>stopped</c> command is harmless, because the next one reports the same event.</param>
/// <param name="open">Opens the pipe and log for the hook's output.</param>
/// <param name="say">Writes a message to the keeper's log.</param>
internal sealed class HookResource(HookSettings settings, string mark, bool isDone, Children children, Func<CapturedOutput> open, Action<string> say) : IResource
{
    /// <summary>The timeout of the <c>started</c> command, and so the longest that dependent resources wait for the hook.</summary>
    private static readonly TimeSpan StartedLimit = TimeSpan.FromSeconds(30);

    /// <summary>The minimum timeout of the <c>stopped</c> command, even during a forced stop. A hook holds nothing, and its notification matters most in that case.</summary>
    private static readonly TimeSpan StoppedLimitMin = TimeSpan.FromSeconds(10);

    private readonly TaskCompletionSource<string> _ended = new();
    private bool _isStarted;
    private bool _isInterrupted;

    public TimeSpan? CheckInterval => null;

    public TimeSpan StartLimit => TimeSpan.MaxValue;

    public Task<string> Ended => _ended.Task;

    public ProcessKey? Trace => null;

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _isStarted = true;
        return RunAsync(settings.Started, StartedLimit, cancellationToken);
    }

    public void Adopt(ProcessKey? trace) => (_isStarted, _isInterrupted) = (true, !isDone);

    public Task<HealthFinding> CheckAsync(CancellationToken cancellationToken) => Task.FromResult(HealthFinding.Works);

    public bool IsPossible => true;

    public async Task StopAsync(TimeSpan limit)
    {
        if (!_isStarted) return;
        if (_isInterrupted) await EndInterruptedAsync(limit);
        await RunAsync(settings.Stopped, limit > StoppedLimitMin ? limit : StoppedLimitMin, CancellationToken.None);
    }

    /// <remarks>A hook holds nothing that must be killed. <see cref="StopAsync"/> is called next and runs the <c>stopped</c> command.</remarks>
    public void LetGo()
    {
    }

    /// <summary>Terminates a <c>started</c> command left by a previous keeper, which could otherwise finish after <c>stopped</c>. In all other cases nothing is killed, because scripts written for other cluster managers leave background services that the keeper must not touch.</summary>
    private async Task EndInterruptedAsync(TimeSpan limit)
    {
        var asked = TimeProvider.System.GetTimestamp();
        await new ProcessFamily(mark, leader: null, group: null).EndAsync(asks: limit > TimeSpan.Zero, () => TimeProvider.System.GetElapsedTime(asked) >= limit, static () => { });
    }

    private async Task RunAsync(IReadOnlyList<string>? command, TimeSpan limit, CancellationToken cancellationToken)
    {
        if (command is null) return;
        try
        {
            using var output = open();
            var (process, ended) = children.Start(new ProgramStart(command, "/", ProgramEnvironment.Of(settings.Environment, mark), output.Path));
            try
            {
                var how = await Reading.WaitAsync(ended, output.Drain, limit, cancellationToken);
                if (!how.IsSuccess) say($"{command[0]} {how}{output.LastWords}");
            }
            catch (Exception late) when (late is TimeoutException or OperationCanceledException)
            {
                _ = Posix.Kill(-process.Id, Posix.SignalKill);
                say($"{command[0]} timed out and was killed{output.LastWords}");
                cancellationToken.ThrowIfCancellationRequested();
            }
        }
        catch (ResourceException missing)
        {
            say(missing.Message);
        }
    }
}
