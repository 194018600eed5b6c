using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>The postmaster of one copy: starts it as a standby, signals it, queries it and stops it.</summary>
[SuppressMessage("Design", "CA1001", Justification = "CloseOutput disposes of the output when the hold ends.")]
internal sealed class PostgresServer(
    PostgresSettings settings, DataDirectory data, OwnedFiles files, PostgresPrograms programs, HoldContext hold, ChildProcesses children)
{
    public static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(15);

    private const int SocketDirectoryLine = 4;
    private const int StatusLine = 7;

    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(5);

    private readonly ControlGroup? _cgroup = ControlGroup.Find(hold.Record.Group);
    private readonly Lock _gate = new();
    private ServiceOutput? _output;
    private ProcessKey? _process;
    private bool _isKilled;
    private string _lastError = "";

    /// <summary>Completes when a postmaster that this keeper has started exits.</summary>
    public Task Exited { get; private set; } = new TaskCompletionSource().Task;

    /// <summary>A postmaster has been started or found, and has not been stopped. It may have exited by itself.</summary>
    public bool IsExpected => _process is not null;

    public bool IsRunning => _process is { } process && ProcessEntry.Read(process.Id) is { IsZombie: false } entry && entry.Key == process;

    /// <summary>The postmaster accepts connections, so its data is consistent.</summary>
    public bool IsReady =>
        IsRunning && ReadLockFile() is { Length: > StatusLine } lines && lines[0] == Format(_process?.Id)
            && lines[StatusLine].Trim() == "ready";

    /// <summary>The last fatal error in the server's output, as a suffix for a message.</summary>
    public string ErrorSuffix
    {
        get
        {
            _output?.LogPipe.Flush();
            return _lastError.Length > 0 ? $": {ProgramOutput.Quote(_lastError)}" : "";
        }
    }

    /// <summary>Looks for a postmaster that works in the data directory, whoever has started it. Returns true if there is one.</summary>
    public bool Find()
    {
        if (ReadLockFile() is not [var line, ..] || !int.TryParse(line, CultureInfo.InvariantCulture, out var id)
            || ProcessEntry.Read(id) is not { IsZombie: false } entry
            || FileCalls.ReadLink($"/proc/{line}/cwd") != FileCalls.ResolvePath(data.Path))
            return false;
        OpenOutput();
        (_process, Exited) = (entry.Key, new TaskCompletionSource().Task);
        return true;
    }

    /// <summary>Starts the server as a standby, and waits until it accepts connections.</summary>
    /// <exception cref="ResourceException">The server has exited.</exception>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        Launch();
        while (!IsReady)
        {
            if (Exited.IsCompleted)
            {
                await StopAsync(TimeSpan.Zero);
                throw new ResourceException($"PostgreSQL does not start{ErrorSuffix}");
            }

            await Task.Delay(PollInterval, hold.Time, cancellationToken);
        }
    }

    /// <summary>Starts the server as a standby.</summary>
    public void Launch()
    {
        data.PrepareForStart();
        var request = programs.CreateRequest(
            "postgres", ["-D", data.Path, .. ListFixedSettings().SelectMany(static each => new[] { "-c", each })]);
        var pipe = OpenOutput();
        lock (_gate)
        {
            if (_isKilled) throw new ResourceException("the lease expired before PostgreSQL could be started");
            _lastError = "";
            (_process, Exited) = children.Start(request with { Output = pipe.Path });
        }
    }

    public void Signal(int signal) => ProcessFamily.Signal(_process is { } process ? [process] : [], signal);

    /// <summary>Shuts the server down, and kills what is left of it after the timeout.</summary>
    public async Task StopAsync(TimeSpan timeout)
    {
        if (!IsRunning) Find();
        var family = new ProcessFamily(hold.MarkerVariable, _process, _cgroup, hold.Time);
        Signal(ProcessCalls.SignalInterrupt);
        await hold.Time.PollUntilAsync(() => !IsRunning, PollInterval, timeout, CancellationToken.None);

        // Backends that outlive their postmaster could still commit.
        await new ProcessFamily(hold.MarkerVariable, leader: null, _cgroup, hold.Time)
            .TerminateAsync(sendSigterm: false, static () => true, static () => { });
        if (IsRunning) await family.TerminateAsync(sendSigterm: false, static () => true, static () => { });
        (_process, Exited) = (null, new TaskCompletionSource().Task);
    }

    /// <summary>Kills all processes, and refuses any further start. Thread-safe.</summary>
    public void Kill()
    {
        lock (_gate) _isKilled = true;
        ProcessFamily.Signal(_cgroup?.ListProcessKeys() ?? [], ProcessCalls.SignalKill);
        Signal(ProcessCalls.SignalKill);
    }

    public void CloseOutput()
    {
        _output?.Dispose();
        _output = null;
    }

    /// <summary>Runs statements as the superuser. Their commits wait for no secondary unless they ask to.</summary>
    public Task<string[][]> QueryAsync(IEnumerable<string> statements, CancellationToken cancellationToken) =>
        QueryAsync(statements, [], QueryTimeout, cancellationToken);

    /// <inheritdoc cref="QueryAsync(IEnumerable{string}, CancellationToken)"/>
    public Task<string[][]> QueryAsync(
        IEnumerable<string> statements, Dictionary<string, string> environment, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (ReadLockFile() is not { Length: > SocketDirectoryLine } lines || lines[SocketDirectoryLine].Length == 0)
            throw new ResourceException("PostgreSQL has no Unix socket; check unix_socket_directories");
        var connection = new Dictionary<string, string>(environment)
        {
            ["PGHOST"] = lines[SocketDirectoryLine],
            ["PGPORT"] = Format(settings.Port),
        };
        connection.TryAdd("PGAPPNAME", "membership-keeper");
        return programs.QueryAsync(connection, statements, timeout, cancellationToken);
    }

    /// <summary>The settings on which the promise about data depends. No file overrides the command line.</summary>
    private IEnumerable<string> ListFixedSettings() =>
    [
        .. settings.Config is { } config ? [$"config_file={config}"] : Array.Empty<string>(),
        $"data_directory={data.Path}", $"port={Format(settings.Port)}", $"listen_addresses={settings.Listen}",
        "fsync=on", "full_page_writes=on", "wal_log_hints=on", "hot_standby=on",

        // Each of these could end the replay before the last acknowledged write.
        "restore_command=", "recovery_target=", "recovery_target_lsn=", "recovery_target_name=", "recovery_target_time=",
        "recovery_target_xid=", "recovery_target_timeline=latest", "recovery_min_apply_delay=0",
        $"max_slot_wal_keep_size={Format(settings.MaxRetainedWalMb)}MB", "wal_retrieve_retry_interval=500ms",
        "wal_receiver_status_interval=1s", "wal_receiver_timeout=10s", "wal_sender_timeout=10s",
    ];

    private ResourceOutputPipe OpenOutput()
    {
        if (_output is not null) return _output.LogPipe;
        var pipe = hold.OpenOutput();
        pipe.FilterLines(line =>
        {
            var isFatal = line.Contains("FATAL:", StringComparison.Ordinal) || line.Contains("PANIC:", StringComparison.Ordinal);
            if (isFatal && !line.Contains("the database system is", StringComparison.Ordinal)
                || line.StartsWith("postgres: ", StringComparison.Ordinal))
                _lastError = line.Trim();
            return line;
        });
        _output = new ServiceOutput(pipe);
        return pipe;
    }

    private string[]? ReadLockFile() => files.Read(data.GetPath("postmaster.pid"))?.Split('\n');

    private static string Format(long? number) => string.Create(CultureInfo.InvariantCulture, $"{number}");
}
