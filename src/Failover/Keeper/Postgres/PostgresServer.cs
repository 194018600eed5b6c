using System.Globalization;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>The postmaster of one copy: starts it, signals it and stops it.</summary>
/// <param name="onStopped">Called whenever the keeper has stopped it.</param>
internal sealed class PostgresServer(
    PostgresSettings settings, DataDirectory data, PostgresPrograms programs, RunContext run, ChildProcesses children, Action onStopped)
{
    public static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(15);

    /// <summary>How long a shutdown waits for replication clients that are no streaming copies.</summary>
    private static readonly TimeSpan ForeignSenderWait = TimeSpan.FromSeconds(1);

    private const int SocketDirectoryLine = 4;
    private const int StatusLine = 7;

    private readonly ControlGroup? _cgroup = ControlGroup.Find(run.Record.Group);
    private readonly Lock _gate = new();
    private ProcessKey? _process;
    private volatile bool _isKilled;

    public ServerConnection Connection => field ??= new ServerConnection(settings.Port, GetSocketDirectory, programs, children, run.Time);

    public ServerOutput Log { get; } = new(settings, data.Files, run);

    public PostgresPrograms Programs => programs;

    /// <summary>The postmaster that has been started or found, and has not been stopped. It may have exited by itself.</summary>
    public ProcessKey? Process => _process;

    /// <summary>The <see cref="StandbyLimits"/> that are higher than the configuration files gave at the start.</summary>
    public IReadOnlyList<RaisedLimit> RaisedLimits { get; private set; } = [];

    /// <summary>The server reads <see cref="DataDirectory.ManagedFile"/>. An adopted one may have started without it.</summary>
    public bool ReadsManagedFile => !IsRunning
        || data.Files.Read(data.GetPath("postmaster.opts"))?.Contains(DataDirectory.ManagedFile, StringComparison.Ordinal) == true;

    /// <summary>Completes when a postmaster that this keeper has started exits.</summary>
    public Task Exited { get; private set; } = new TaskCompletionSource().Task;

    public bool IsExpected => _process is not null;

    public bool IsRunning => _process is { } process && ProcessEntry.Read(process.Id) is { IsZombie: false } entry && entry.Key == process;

    /// <summary>The postmaster accepts connections, so its data is consistent.</summary>
    public bool IsReady => Status == "ready" && !(Connection.IsSilent && IsLoginLockedOut);

    /// <summary>A package has replaced the program, so new sessions may load libraries that do not fit it.</summary>
    public bool IsOutdated =>
        FileCalls.ReadLink($"/proc/{Format(_process?.Id)}/exe")?.EndsWith(" (deleted)", StringComparison.Ordinal) == true;

    public bool IsKilled => _isKilled;

    public bool IsShuttingDown => Status == "stopping";

    private bool IsLoginLockedOut => ListChildren("[local]")
        .Any(static child => child.Title.SkipWhile(static word => word != "[local]").ToList()
            is [_, "authentication" or "startup", "waiting", ..]);

    private string Status =>
        IsRunning && ReadLockFile() is { Length: > StatusLine } lines && lines[0] == Format(_process?.Id) ? lines[StatusLine].Trim() : "";

    /// <summary>Looks for a postmaster that works in the data directory, whoever has started it. Returns true if there is one.</summary>
    public bool Find()
    {
        if (ReadLockFile() is not [var line, ..] || !int.TryParse(line, CultureInfo.InvariantCulture, out var id)
            || ProcessEntry.Read(id) is not { IsZombie: false } entry
            || !WorksInDataDirectory(line))
            return false;
        Log.Open();
        (_process, Exited) = (entry.Key, new TaskCompletionSource().Task);
        return true;
    }

    /// <summary>Starts the server, and waits until it handles signals or has exited. It may then recover for hours.</summary>
    /// <param name="asPrimary">Only for data that has just been promoted, or that no cluster has opened yet.</param>
    /// <exception cref="ResourceException">The server cannot be started.</exception>
    public async Task LaunchAsync(bool asPrimary, CancellationToken cancellationToken)
    {
        var raised = asPrimary ? [] : await new StandbyLimits(programs).ListRaisedAsync(cancellationToken);
        if (raised.Count > 0) run.Log($"starting with {string.Join(", ", raised)}, as the WAL requires of a standby");
        await CreateStatisticsDirectoryAsync(cancellationToken);
        data.PrepareForStart(asPrimary);
        var options = ListFixedSettings().Concat(raised.Select(static limit => $"{limit}")).SelectMany(static each => new[] { "-c", each });
        var (pipe, file) = Log.Open();
        var request = programs.CreateServerRequest(["-D", data.Path, .. options], file);
        Connection.Close();
        lock (_gate)
        {
            if (_isKilled) throw new ResourceException("the lease expired before PostgreSQL could be started");
            RaisedLimits = raised;
            (_process, Exited) = children.Start(request with { Output = pipe });
        }

        ProtectFromOomKiller();

        // The postmaster enters its directory after it has set up its signals. An earlier reload would kill it.
        while (IsRunning && !WorksInDataDirectory(Format(_process?.Id))) await Task.Delay(PollInterval, run.Time, cancellationToken);
    }

    /// <summary>Returns the WAL segment that the server replays or waits for. Null if it does not recover, or does not show that.</summary>
    public string? FindReplayedSegment() =>
        ListChildren("startup").SelectMany(static child => child.Title).FirstOrDefault(LogPositions.IsSegment);

    /// <summary>Returns true if the replay uses neither a processor nor a disk at this moment.</summary>
    public bool IsReplayAsleep() =>
        ListChildren("startup").Any(static child => ReadProcessFile(child.Key.Id, "stat").Contains(") S ", StringComparison.Ordinal));

    public void Signal(int signal) => ProcessFamily.Signal(_process is { } process ? [process] : [], signal);

    /// <summary>Waits between two polls.</summary>
    /// <exception cref="ResourceException">The server has exited.</exception>
    public Task PauseAsync(CancellationToken cancellationToken) => IsRunning
        ? Task.Delay(PollInterval, run.Time, cancellationToken)
        : throw new ResourceException($"PostgreSQL has exited{Log.ErrorSuffix}");

    /// <summary>Begins the shutdown of a primary, and waits until its secondaries have its last WAL.</summary>
    /// <param name="ownSenders">The process ids of the senders that serve those secondaries.</param>
    /// <returns>True if it still runs for its archiver, which may take long. Otherwise it has exited, or the time is up.</returns>
    public async Task<bool> ShutDownExceptArchiverAsync(IReadOnlyList<int> ownSenders, TimeSpan timeout)
    {
        Connection.Close();
        Signal(ProcessCalls.SignalInterrupt);
        var patience = timeout < ForeignSenderWait ? timeout : ForeignSenderWait;
        await WaitAsync(patience);
        var foreign = ListChildren("walsender").Select(static child => child.Key).Where(sender => !ownSenders.Contains(sender.Id));
        if (IsRunning) ProcessFamily.Signal([.. foreign], ProcessCalls.SignalTerminate);
        await WaitAsync(timeout - patience);
        return IsRunning && HasOnlyArchiver();

        Task WaitAsync(TimeSpan limit) =>
            run.Time.PollUntilAsync(() => !IsRunning || HasOnlyArchiver(), PollInterval, limit, CancellationToken.None);

        bool HasOnlyArchiver() => data.IsShutDown && ListChildren("archiver").Any() && !ListChildren("walsender").Any();
    }

    public Task WaitForExitAsync(TimeSpan limit, CancellationToken cancellationToken) =>
        run.Time.PollUntilAsync(() => !IsRunning, PollInterval, limit, cancellationToken);

    /// <summary>Ends a server of which only the archiver is left. A running command is spared, so that it leaves no partial file.</summary>
    public async Task KillArchiverAsync(CancellationToken cancellationToken)
    {
        if (IsRunning) ProcessFamily.Signal([.. ListChildren("archiver").Select(static child => child.Key)], ProcessCalls.SignalKill);
        await WaitForExitAsync(ForeignSenderWait, cancellationToken);
        if (IsRunning) await StopAsync(TimeSpan.Zero);
        else Forget();
    }

    /// <summary>Shuts the server down within the resource's <c>stop_timeout</c>.</summary>
    public Task StopAsync() => StopAsync(TimeSpan.FromMilliseconds(run.Record.StopTimeoutMs));

    /// <summary>Shuts the server down, and kills what is left of it after the timeout.</summary>
    public async Task StopAsync(TimeSpan timeout)
    {
        if (!IsRunning) Find();
        Connection.Close();
        var family = new ProcessFamily(run.MarkerVariable, _process, _cgroup, run.Time);
        Signal(ProcessCalls.SignalInterrupt);
        await WaitForExitAsync(timeout, CancellationToken.None);

        // Backends that outlive their postmaster could still commit.
        await new ProcessFamily(run.MarkerVariable, leader: null, _cgroup, run.Time)
            .TerminateAsync(sendSigterm: false, static () => true, static () => { });
        if (IsRunning) await family.TerminateAsync(sendSigterm: false, static () => true, static () => { });
        Forget();
    }

    /// <summary>Kills all processes, and refuses any further start. Thread-safe.</summary>
    public void Kill()
    {
        lock (_gate) _isKilled = true;
        ProcessFamily.Signal(_cgroup?.ListProcessKeys() ?? [], ProcessCalls.SignalKill);
        Signal(ProcessCalls.SignalKill);
    }

    private void Forget()
    {
        (_process, Exited) = (null, new TaskCompletionSource().Task);
        onStopped();
    }

    /// <summary>Sets the score that Debian's unit gives the postmaster.</summary>
    private void ProtectFromOomKiller()
    {
        try
        {
            File.WriteAllText($"/proc/{Format(_process?.Id)}/oom_score_adj", "-900");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            run.Log($"the postmaster is not protected from the OOM killer: {e.Message}");
        }
    }

    private string GetSocketDirectory() =>
        ReadLockFile() is { Length: > SocketDirectoryLine } lines && lines[SocketDirectoryLine] is [_, ..] directory
            ? directory
            : throw new ResourceException("PostgreSQL has no Unix socket; check unix_socket_directories");

    private bool WorksInDataDirectory(string process) => FileCalls.ReadLink($"/proc/{process}/cwd") == FileCalls.ResolvePath(data.Path);

    /// <summary>Up to version 14, Debian puts this directory below /run, and only its own tools create it.</summary>
    private async Task CreateStatisticsDirectoryAsync(CancellationToken cancellationToken)
    {
        if (data.MajorVersion >= 15) return;
        var directory = await programs.ReadSettingAsync("stats_temp_directory", cancellationToken);
        if (directory is ['/', ..]) data.Files.CreateDirectory(directory);
    }

    /// <summary>Returns the server's processes of one kind, with the words in their titles.</summary>
    private IEnumerable<(ProcessKey Key, string[] Title)> ListChildren(string kind) =>
        from entry in ProcessEntry.EnumerateAll()
        where entry.Parent == _process?.Id
        let title = ReadProcessFile(entry.Key.Id, "cmdline").Split([' ', '\0'])
        where title.Contains(kind)
        select (entry.Key, title);

    private static string ReadProcessFile(int process, string name)
    {
        try
        {
            return File.ReadAllText($"/proc/{Format(process)}/{name}");
        }
        catch (IOException)
        {
            return "";   // The process has ended.
        }
    }

    /// <summary>The settings on which the promise about data depends. No file overrides the command line.</summary>
    private IEnumerable<string> ListFixedSettings() =>
    [
        $"config_file={data.GetPath(DataDirectory.ManagedFile)}",
        $"data_directory={data.Path}", $"port={Format(settings.Port)}", $"listen_addresses={settings.Listen}",
        "fsync=on", "full_page_writes=on", "wal_log_hints=on", "hot_standby=on",

        // Only the titles show what a server that admits no client is doing.
        "update_process_title=on",

        // Each of these could end the replay before the last acknowledged write, or lead it to a timeline of the archive.
        "restore_command=", "recovery_target=", "recovery_target_lsn=", "recovery_target_name=", "recovery_target_time=",
        "recovery_target_xid=", "recovery_target_timeline=latest", "recovery_min_apply_delay=0",
    ];

    private string[]? ReadLockFile() => data.Files.Read(data.GetPath("postmaster.pid"))?.Split('\n');

    private static string Format(long? number) => string.Create(CultureInfo.InvariantCulture, $"{number}");
}
