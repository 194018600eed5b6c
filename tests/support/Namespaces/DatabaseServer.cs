namespace Membership.Namespaces;

/// <summary>Debian's Redis or PostgreSQL in a temporary directory. The server listens only on a Unix socket.</summary>
public sealed class DatabaseServer : IAsyncDisposable
{
    private const int SignalInterrupt = 2;
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(60);
    private static readonly string Unpacked = Path.Combine(ExecutablesUnderTest.RepositoryRoot, ".build", "debian", "databases", "usr");

    private DaemonProcess? _process;

    private DatabaseServer()
    {
    }

    /// <summary>An error message if the packages are not unpacked, or null if they are.</summary>
    public static string? MissingError =>
        Directory.Exists(Unpacked) ? null : "Redis and PostgreSQL are not unpacked. Run: tests/system/unpack-packages.sh databases";

    /// <summary>The directory with the server's socket and data.</summary>
    public string Folder { get; } = Directory.CreateTempSubdirectory("membership-database-").FullName;

    /// <summary>The path of a Redis server's socket.</summary>
    public string RedisSocket => Path.Combine(Folder, "redis.sock");

    private static string LibraryPath => $"LD_LIBRARY_PATH={string.Join(':', Directory.GetDirectories($"{Unpacked}/lib", "*-linux-*"))}";

    /// <summary>Starts Redis without persistence.</summary>
    public static Task<DatabaseServer> StartRedisAsync() => StartAsync(static server =>
        [$"{Unpacked}/bin/redis-server", "--port", "0", "--unixsocket", server.RedisSocket, "--save", "", "--dir", server.Folder]);

    /// <summary>Starts PostgreSQL with its default settings and the user <c>postgres</c>.</summary>
    public static Task<DatabaseServer> StartPostgresAsync() => StartAsync(static server =>
    {
        var programs = Path.Combine(Directory.GetDirectories($"{Unpacked}/lib/postgresql").Single(), "bin");
        var data = Path.Combine(server.Folder, "data");

        // PostgreSQL does not run as root.
        var isRoot = LinuxSystemCalls.EffectiveUser() == 0;
        string[] asUser = isRoot ? ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"] : [];
        if (isRoot) ExternalCommand.Run("chown", "nobody", server.Folder);
        ExternalCommand.Run("env", [LibraryPath, .. asUser, $"{programs}/initdb", "--no-sync", "--no-locale", "-U", "postgres", data]);
        return [.. asUser, $"{programs}/postgres", "-D", data, "-k", server.Folder, "-c", "listen_addresses="];
    });

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        using (_process)
        {
            if (_process is { IsRunning: true } && LinuxSystemCalls.Signal(_process.ProcessId, SignalInterrupt))
                await _process.WaitForExitAsync(Deadline);
        }

        Directory.Delete(Folder, recursive: true);
    }

    private static async Task<DatabaseServer> StartAsync(Func<DatabaseServer, string[]> prepareCommand)
    {
        if (MissingError is { } missing) throw new InvalidOperationException(missing);
        var server = new DatabaseServer();
        try
        {
            var process = server._process = DaemonProcess.StartProgram("env", null, null, [LibraryPath, .. prepareCommand(server)]);
            await Eventually.HoldsAsync(
                "the database server accepts connections", Deadline,
                () => !process.IsRunning || process.Log.Contains("ready to accept connections", StringComparison.OrdinalIgnoreCase),
                () => process.Log);
            return process.IsRunning ? server : throw new CommandFailedException($"the database server exited:\n{process.Log}");
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }
}
