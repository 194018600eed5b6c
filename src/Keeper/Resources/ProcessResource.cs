using Membership.Keeper.Processes;

namespace Membership.Keeper.Resources;

/// <summary>The <c>process</c> resource type: a program that stays in the foreground, together with all of its descendants.</summary>
internal sealed class ProcessResource : IResource
{
    private readonly ProcessSettings _settings;
    private readonly ControlGroup? _group;
    private readonly Children _children;
    private readonly Func<CapturedOutput> _open;
    private readonly string _mark;
    private readonly TaskCompletionSource<string> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private CapturedOutput? _output;   // Opened before any process can print or exit.
    private volatile ProcessFamily _family;
    private volatile bool _letGo;

    /// <param name="mark">The environment variable (NAME=VALUE) that identifies the resource's processes.</param>
    /// <param name="group">The cgroup for the resource's processes, or null if cgroups are unavailable.</param>
    /// <param name="open">Opens the pipe and log for the resource's output.</param>
    public ProcessResource(ProcessSettings settings, string mark, ControlGroup? group, Children children, Func<CapturedOutput> open)
    {
        (_settings, _mark, _group, _children, _open) = (settings, mark, group, children, open);
        _family = new ProcessFamily(mark, leader: null, group);
    }

    public TimeSpan? CheckInterval => _settings.Check is null ? null : TimeSpan.FromMilliseconds(_settings.CheckIntervalMs);

    public TimeSpan StartLimit => TimeSpan.FromMilliseconds(_settings.StartTimeoutMs);

    public Task<string> Ended => _ended.Task;

    public ProcessKey? Trace => _family.Leader;

    private CapturedOutput Output => _output ?? throw new InvalidOperationException("the output pipe has not been opened yet");

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _output = _open();
        var (process, ended) = Run(_settings.Command);
        Follow(process, async () => Describe(await ended));
        return Task.CompletedTask;
    }

    public void Adopt(ProcessKey? trace)
    {
        try
        {
            _output = _open();
        }
        catch (ResourceException e)
        {
            _ended.TrySetResult(e.Message);
            return;
        }

        if (trace is { } process) Follow(process, () => Task.FromResult("exited; the exit code is unknown because the keeper was restarted in the meantime"));
        else _ended.TrySetResult("was still starting when the keeper exited");
    }

    public bool IsPossible => File.Exists(_settings.Command[0]) && Directory.Exists(_settings.Directory);

    public async Task<HealthFinding> CheckAsync(CancellationToken cancellationToken)
    {
        if (_settings.Check is not { } check) return HealthFinding.Works;
        var (process, ended) = Run(check);
        try
        {
            var how = await ended.WaitAsync(TimeSpan.FromMilliseconds(_settings.CheckTimeoutMs), cancellationToken);
            return how.IsSuccess ? HealthFinding.Works : new HealthFinding(Health.Fails, $"health check {check[0]} {how}{Output.LastWords}");
        }
        catch (TimeoutException)
        {
            return new HealthFinding(Health.Fails, $"health check {check[0]} timed out after {_settings.CheckTimeoutMs} ms");
        }
        finally
        {
            if (!ended.IsCompleted) _ = Posix.Kill(-process.Id, Posix.SignalKill);
        }
    }

    public async Task StopAsync(TimeSpan limit)
    {
        var asked = TimeProvider.System.GetTimestamp();
        await _family.EndAsync(asks: limit > TimeSpan.Zero && !_letGo, () => _letGo || TimeProvider.System.GetElapsedTime(asked) >= limit, () => _output?.Drain());
        _output?.Dispose();
    }

    public void LetGo()
    {
        _letGo = true;
        // Kill everything at once, without a lock. StopAsync runs next and catches processes that are just starting or are identifiable only by their marker.
        if (_group is not null) ProcessFamily.Signal(_group.Keys(), Posix.SignalKill);
        if (Trace is { } leader && ProcessEntry.Of(leader.Id)?.Key == leader) _ = Posix.Kill(-leader.Id, Posix.SignalKill);
    }

    private (ProcessKey Process, Task<ExitStatus> Ended) Run(IReadOnlyList<string> command)
    {
        var program = new ProgramStart(command, _settings.Directory, ProgramEnvironment.Of(_settings.Environment, _mark), Output.Path, _group);
        return _letGo ? throw new ResourceException("the lease expired before the process could be started") : _children.Start(program);
    }

    /// <summary>Describes the exit, with a hint if the program daemonized. Many programs do so by default, and the keeper cannot monitor them then.</summary>
    private string Describe(ExitStatus how) =>
        how.IsSuccess && _family.Living().Count > 0 ? $"{how} and left background processes, which are stopped too; the program must stay in the foreground (most have an option for that)" : how.ToString();

    /// <summary>Makes a process the resource's main process, and starts a thread that reads its output until it exits.</summary>
    private void Follow(ProcessKey process, Func<Task<string>> how)
    {
        _family = new ProcessFamily(_mark, process, _group);
        new Thread(() => Watch(process, how), maxStackSize: 256 * 1024) { IsBackground = true, Name = $"output of {process.Id}" }.Start();
    }

    private void Watch(ProcessKey process, Func<Task<string>> how)
    {
        var descriptor = Posix.OpenProcess(process.Id);
        if (descriptor >= 0)
        {
            if (ProcessEntry.Of(process.Id)?.Key == process) Output.ReadUntil(descriptor);
            _ = Posix.Close(descriptor);
        }

        Output.Drain();
        _ended.TrySetResult($"{_settings.Command[0]} {how().GetAwaiter().GetResult()}{Output.LastWords}");
    }
}
