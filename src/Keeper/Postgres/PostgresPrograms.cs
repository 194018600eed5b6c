using System.Globalization;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>Finds PostgreSQL's programs, and runs them under the database's account in the copy's cgroup. Thread-safe.</summary>
internal sealed class PostgresPrograms(PostgresSettings settings, DataDirectory data, HoldContext hold, ChildProcesses children)
{
    private const string DebianRoot = "/usr/lib/postgresql";

    private readonly ProgramAccount _account = new(settings.User, group: null, environment: null);
    private readonly ControlGroup? _cgroup = ControlGroup.Find(hold.Record.Group);
    private int _lastPipe;

    /// <summary>Returns the request that runs a program.</summary>
    /// <exception cref="ResourceException">The program is not installed, or the account does not exist.</exception>
    public SpawnRequest CreateRequest(string program, IEnumerable<string> arguments, Dictionary<string, string>? environment = null) => new(
        _account.Wrap([Find(program), .. arguments]), "/", ProgramEnvironment.Build(environment, hold.MarkerVariable), Group: _cgroup);

    /// <summary>Runs a program to its end and returns its output.</summary>
    /// <exception cref="ResourceException">The program has failed or timed out. The message quotes its error.</exception>
    public async Task<string> RunAsync(
        string program, IEnumerable<string> arguments, Dictionary<string, string> environment, TimeSpan timeout,
        CancellationToken cancellationToken, Action<string>? onOutput = null)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var request = CreateRequest(program, arguments, new(environment) { ["LC_ALL"] = "C" });
        using var pipe = hold.OpenCommandOutput(
            string.Create(CultureInfo.InvariantCulture, $"{program}-{Interlocked.Increment(ref _lastPipe)}"));
        pipe.OnOutput = onOutput;
        var (exit, output) = await pipe.RunAndEndGroupAsync(children, request, timeout, cancellationToken);
        cancellationToken.ThrowIfCancellationRequested();
        if (exit is { IsSuccess: true }) return output;
        var lines = output.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        var error = Array.Find(lines, static line => line.Contains("error:", StringComparison.OrdinalIgnoreCase)) ?? lines.LastOrDefault();
        throw new ResourceException(exit is null
            ? string.Create(CultureInfo.InvariantCulture, $"{program} did not finish within {timeout.TotalSeconds:0.#} s")
            : $"{program} {exit}: {ProgramOutput.Quote(error ?? "no output")}");
    }

    /// <summary>Runs SQL statements, each in a transaction of its own, and returns the rows with their columns.</summary>
    /// <param name="connection">The libpq environment variables that select the server.</param>
    /// <exception cref="ResourceException">The server cannot be reached, or a statement has failed.</exception>
    public async Task<string[][]> QueryAsync(
        Dictionary<string, string> connection, IEnumerable<string> statements, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var environment = new Dictionary<string, string>(connection)
        {
            ["PGDATABASE"] = "postgres",
            ["PGOPTIONS"] = "-c synchronous_commit=local -c client_min_messages=error -c statement_timeout=0 -c search_path=pg_catalog "
                + connection.GetValueOrDefault("PGOPTIONS"),
        };
        string[] arguments = ["-XAtqw", "-v", "ON_ERROR_STOP=1", .. statements.SelectMany(static statement => new[] { "-c", statement })];
        var output = await RunAsync("psql", arguments, environment, timeout, cancellationToken);
        return [.. output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(static line => line.Split('|'))];
    }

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

    private static bool IsVersion(string? text) => text is { Length: 1 or 2 or 3 } && text.All(char.IsAsciiDigit);
}
