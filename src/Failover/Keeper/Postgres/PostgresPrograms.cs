using System.Globalization;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Finds PostgreSQL's programs, and runs them under the database's account in the copy's cgroup. Thread-safe.</summary>
internal sealed class PostgresPrograms(PostgresSettings settings, DataDirectory data, RunContext run, ChildProcesses children)
{
    /// <summary>Keeps the session's statements out of the server's log, because one contains the verifier of a password.</summary>
    private const string WithoutStatementLog = "-c log_statement=none -c log_min_error_statement=panic -c log_min_duration_statement=-1 "
        + "-c log_min_duration_sample=-1 -c log_transaction_sample_rate=0";

    private const string DebianRoot = "/usr/lib/postgresql", OwnOomScore = "/proc/self/oom_score_adj";

    /// <summary>A shell uses higher exit codes for a command that it cannot run or that a signal has killed.</summary>
    private const int OrdinaryExitCodeMax = 125;

    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(30);

    private readonly ProgramAccount _account = new(settings.User, group: null, environment: null);
    private readonly ControlGroup? _cgroup = ControlGroup.Find(run.Record.Group);
    private int _lastPipe;

    /// <summary>The file that includes all others: the keeper's, or the administrator's until that has been written.</summary>
    public string ConfigurationFile => data.HasManagedFile ? data.GetPath(DataDirectory.ManagedFile) : settings.MainFile;

    /// <summary>Returns the request that runs a program.</summary>
    /// <exception cref="ResourceException">The program is not installed, or the account does not exist.</exception>
    public SpawnRequest CreateRequest(string program, IEnumerable<string> arguments, Dictionary<string, string>? environment = null) => new(
        _account.Wrap([Find(program), .. arguments]), "/", ProgramEnvironment.Build(environment, run.MarkerVariable), Group: _cgroup)
    { IsLiteral = true };

    /// <summary>Returns the request that runs the server.</summary>
    /// <param name="log">The file to which the server appends its output, or null. Only the database's account opens it.</param>
    public SpawnRequest CreateServerRequest(string[] arguments, string? log) =>
        CreateShellRequest(log is null ? "exec \"$@\"" : "exec \"$@\" >>\"$0\" 2>&1", [log ?? "sh", Find("postgres"), .. arguments]);

    /// <summary>Returns the request for a <c>psql</c> that reads statements from its input, and continues after an error.</summary>
    public SpawnRequest CreateSessionRequest(Dictionary<string, string> connection) => CreateRequest(
        "psql", ["-XAtqw"], new(AddSessionOptions(connection, $"-c lock_timeout=500ms {WithoutStatementLog}")) { ["LC_ALL"] = "C" });

    /// <summary>Runs a program to its end and returns its output.</summary>
    /// <exception cref="ResourceException">The program has failed or timed out. The message quotes its error.</exception>
    public Task<string> RunAsync(
        string program, IEnumerable<string> arguments, Dictionary<string, string> environment, TimeSpan timeout,
        CancellationToken cancellationToken, Action<string>? onOutput = null) =>
        RunAsync(program, CreateRequest(program, arguments, new(environment) { ["LC_ALL"] = "C" }), timeout, onOutput, cancellationToken);

    /// <summary>Runs a shell command in the data directory, as the server runs its <c>archive_command</c>.</summary>
    /// <exception cref="ResourceException">The command has failed or timed out.</exception>
    public Task<string> RunShellCommandAsync(string name, string command, TimeSpan timeout, CancellationToken cancellationToken) =>
        RunAsync(name, CreateShellRequest(command, []) with { Directory = data.Path }, timeout, null, cancellationToken);

    /// <summary>Runs a <c>restore_command</c>. Returns false if its exit code means, by PostgreSQL's rule, "no such file".</summary>
    /// <exception cref="ResourceException">The command timed out, was killed or could not be run, which proves nothing.</exception>
    public async Task<bool> TryRestoreAsync(string command, TimeSpan timeout, CancellationToken cancellationToken)
    {
        const string Name = "restore_command";
        var request = CreateShellRequest(command, []) with { Directory = data.Path };
        var (exit, output) = await RunToEndAsync(Name, request, timeout, null, cancellationToken);
        return exit is { ExitCode: <= OrdinaryExitCodeMax and var code } ? code == 0 : throw CreateError(Name, exit, output, timeout);
    }

    /// <summary>Has PostgreSQL check lines of a configuration file by themselves. The data need not exist.</summary>
    /// <remarks>A value may have a password, so it is no argument.</remarks>
    /// <exception cref="ResourceException">A parameter is unknown, or has an invalid value.</exception>
    public async Task CheckParametersAsync(IEnumerable<string> lines, CancellationToken cancellationToken)
    {
        using var input = new ProgramInput(string.Concat(lines.Select(static line => $"{line}\n")));
        string[] arguments = ["-C", "port", "-D", "/", $"--config_file={ProgramInput.Path}"];
        var request = CreateRequest("postgres", arguments, new() { ["LC_ALL"] = "C" }) with { Input = input.Descriptor };
        var (exit, output) = await RunToEndAsync("postgres", request, ReadTimeout, null, cancellationToken);
        if (exit is { IsSuccess: true }) return;

        // The fatal error only says that the file has errors. The last line before it names one.
        throw exit is not null && output.Split("LOG:") is [_, .., var cause]
            ? new ResourceException(ProgramOutput.Quote(cause.Split('\n')[0].Split($" in file \"{ProgramInput.Path}\"")[0].Trim()))
            : CreateError("postgres", exit, output, ReadTimeout);
    }

    /// <summary>Returns the value that the configuration files give a setting. The server need not run.</summary>
    /// <exception cref="ResourceException">The files have an error.</exception>
    public async Task<string> ReadSettingAsync(string name, CancellationToken cancellationToken)
    {
        string[] arguments = ["-C", name, "-D", data.Path, "-c", $"config_file={ConfigurationFile}", "-c", $"data_directory={data.Path}"];
        return (await RunAsync("postgres", arguments, [], ReadTimeout, cancellationToken)).Split('\n') is [.., var value, _] ? value : "";
    }

    /// <summary>Returns the lines of <c>pg_controldata</c> by their labels.</summary>
    public async Task<Dictionary<string, string>> ReadControlFileAsync(CancellationToken cancellationToken) =>
        (await RunAsync("pg_controldata", ["-D", data.Path], [], ReadTimeout, cancellationToken)).Split('\n')
        .Select(static line => line.Split(':', 2, StringSplitOptions.TrimEntries)).Where(static parts => parts.Length == 2)
        .DistinctBy(static parts => parts[0]).ToDictionary(static parts => parts[0], static parts => parts[1]);

    private async Task<string> RunAsync(
        string program, SpawnRequest request, TimeSpan timeout, Action<string>? onOutput, CancellationToken cancellationToken)
    {
        var (exit, output) = await RunToEndAsync(program, request, timeout, onOutput, cancellationToken);
        return exit is { IsSuccess: true } ? output : throw CreateError(program, exit, output, timeout);
    }

    private async Task<(ExitStatus? Exit, string Output)> RunToEndAsync(
        string program, SpawnRequest request, TimeSpan timeout, Action<string>? onOutput, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        using var pipe = run.OpenCommandOutput(
            string.Create(CultureInfo.InvariantCulture, $"{program}-{Interlocked.Increment(ref _lastPipe)}"));
        pipe.OnOutput = onOutput;
        var (exit, output) = await pipe.RunAndEndGroupAsync(children, request, timeout, cancellationToken);
        cancellationToken.ThrowIfCancellationRequested();
        return (exit, output);
    }

    private static ResourceException CreateError(string program, ExitStatus? exit, string output, TimeSpan timeout)
    {
        var lines = output.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        var error = Array.Find(lines, static line => line.Contains("error:", StringComparison.OrdinalIgnoreCase))
            ?? Array.Find(lines, static line => line.Contains("FATAL:", StringComparison.Ordinal))
            ?? lines.LastOrDefault(static line => line.Any(char.IsLetter));
        return new ResourceException(exit is null
            ? string.Create(CultureInfo.InvariantCulture, $"{program} did not finish within {timeout.TotalSeconds:0.#} s")
            : $"{program} {exit}: {ProgramOutput.Quote(error ?? "no output")}");
    }

    /// <summary>Runs SQL statements, each in a transaction of its own, and returns the rows with their columns.</summary>
    /// <param name="connection">The libpq environment variables that select the server.</param>
    /// <param name="target">A database, or a connection string.</param>
    /// <exception cref="ResourceException">The server cannot be reached, or a statement has failed.</exception>
    public async Task<string[][]> QueryAsync(
        Dictionary<string, string> connection, IEnumerable<string> statements, TimeSpan timeout, CancellationToken cancellationToken,
        string target = "postgres")
    {
        var environment = AddSessionOptions(connection, "-c synchronous_commit=local");
        string[] arguments = ["-XAtqw", "-vON_ERROR_STOP=1", "-d", target, .. statements.SelectMany(static each => new[] { "-c", each })];
        var output = await RunAsync("psql", arguments, environment, timeout, cancellationToken);
        return [.. output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(static line => line.Split('|'))];
    }

    /// <summary>Returns libpq variables for a session that none of the administrator's defaults and timeouts affects.</summary>
    public Dictionary<string, string> AddSessionOptions(Dictionary<string, string> connection, string options) => new(connection)
    {
        ["PGDATABASE"] = "postgres",
        ["PGOPTIONS"] = "-c client_min_messages=error -c statement_timeout=0 -c lock_timeout=0 -c idle_session_timeout=0 "
            + $"-c idle_in_transaction_session_timeout=0 {(data.MajorVersion >= 17 ? "-c transaction_timeout=0 " : "")}"
            + @"-c search_path=pg_catalog -c default_transaction_isolation=read\ committed -c default_transaction_read_only=off "
            + $"{options} {connection.GetValueOrDefault("PGOPTIONS")}",
    };

    /// <summary>Returns the path of a program: in the configured directory, or in Debian's for the version of the data.</summary>
    /// <exception cref="ResourceException">The program is not installed.</exception>
    public string Find(string program)
    {
        var version = data.Version
            ?? settings.Data.Split('/').LastOrDefault(static part => IsVersion(part) && Directory.Exists($"{DebianRoot}/{part}"))
            ?? (Directory.Exists(DebianRoot) ? Directory.GetDirectories(DebianRoot) : []).Select(static path => Path.GetFileName(path))
                .Where(IsVersion)
                .MaxBy(static name => int.Parse(name, CultureInfo.InvariantCulture));
        string[] places = settings.Bin is { } bin ? [bin] : IsVersion(version) ? [$"{DebianRoot}/{version}/bin", "/usr/bin"] : ["/usr/bin"];
        return places.Where(static place => File.Exists(Path.Join(place, "postgres"))).Select(place => Path.Join(place, program))
            .FirstOrDefault(File.Exists)
            ?? throw new ResourceException(
                $"PostgreSQL's {program} is not installed in {places[0]}. Install the package postgresql, or set bin to its directory");
    }

    /// <summary>The database's account may write Debian's variables, so they take effect only after the change of user.</summary>
    private SpawnRequest CreateShellRequest(string script, string[] arguments)
    {
        var path = Path.Join(Path.GetDirectoryName(settings.MainFile), "environment");
        var exports = DebianEnvironment.FormatExports(data.Files.Run(() => File.Exists(path) ? File.ReadAllText(path) : ""));

        // The server's children give up its protection from the OOM killer.
        return CreateRequest("postgres", [], new() { ["MEMBERSHIP_EXPORTS"] = exports, ["PG_OOM_ADJUST_FILE"] = OwnOomScore }) with
        {
            Command = _account.Wrap(["/bin/sh", "-c", $"eval \"$MEMBERSHIP_EXPORTS\"; unset MEMBERSHIP_EXPORTS; {script}", .. arguments]),
        };
    }

    private static bool IsVersion(string? text) => text is { Length: 1 or 2 or 3 } && text.All(char.IsAsciiDigit);
}
