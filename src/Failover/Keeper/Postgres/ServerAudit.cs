namespace Membership.Keeper.Postgres;

/// <summary>Looks for what would prevent a running server's next start, stop its writes, or void the promise about data.</summary>
internal sealed class ServerAudit(
    PostgresSettings settings, DataDirectory data, ServerConnection connection, ManagedSettings managed, TimeProvider time)
{
    /// <summary>The size of a WAL segment. A file system refuses writes while it still counts some free blocks.</summary>
    private const long FreeBytesMin = 16 << 20;

    private const string SafeLevels = "('on', 'remote_apply', 'true', 'yes', '1')";

    private const string Settings = $"""
        select pg_conf_load_time(), current_setting('wal_level'), setting, strpos(sourcefile, '{DataDirectory.UncopiedPrefix}') = 0,
          case when current_setting('ssl') = 'on' then current_setting('ssl_key_file') end
        from pg_settings where name = 'wal_keep_size'
        """;

    private string Findings => $"""
        select format('it would not start again, because of an error in %s:%s: %s', current_setting('hba_file'), line_number, error)
          from pg_hba_file_rules where type is null
        union all select format('synchronous_commit is %s, so a failover can lose acknowledged commits', level)
          from current_setting('synchronous_commit') level where level not in {SafeLevels}
        union all select * from (
          select format('the subscription %s has synchronous_commit = %s, so it skips rows after a failover; set that option to on',
              subname, subsynccommit)
            from pg_subscription where subenabled and lower(subsynccommit) not in {SafeLevels}
          union all select format('%s is set for %s, so a failover can lose acknowledged commits', setting, concat_ws(' in ',
              coalesce('the role ' || nullif(setrole, 0)::regrole, 'all roles'), (select datname from pg_database where oid = setdatabase)))
            from pg_db_role_setting, unnest(setconfig) setting
            where starts_with(setting, 'synchronous_commit=') and lower(split_part(setting, '=', 2)) not in {SafeLevels}
          union all select format('the password of the role %s has expired, so no copy can reconnect; change its VALID UNTIL', rolname)
            from pg_authid where rolname = '{settings.ReplicationUser}' and rolvaliduntil < now()
        ) catalogs where not pg_is_in_recovery()
        """;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LoginTimeout = TimeSpan.FromSeconds(10);

    private long? _auditedAt;
    private (string LoadTime, Task<string?> Result) _login = ("", Task.FromResult<string?>(null));
    private string? _loginError;

    /// <summary>The first finding, or empty.</summary>
    public string Problem { get; private set; } = "";

    /// <summary>The finding would make a promotion fail, or keep the other copies from following.</summary>
    public bool PreventsPromotion { get; private set; }

    public async Task RunIfDueAsync(CancellationToken cancellationToken)
    {
        if (_auditedAt is { } at && time.GetElapsedTime(at) < Interval) return;
        _auditedAt = time.GetTimestamp();
        try
        {
            var rows = await connection.QueryAsync([Settings], cancellationToken);
            if (rows is not [[var loadTime, var walLevel, var keptMb, var isOverridden, .. var keyFile]]) return;
            managed.SynchronizesSlots = walLevel == "logical" && data.MajorVersion >= ClientSlots.FirstSynchronizingVersion;
            if (_login.Result.IsCompleted)
            {
                _loginError = await _login.Result;
                if (_loginError is not null || loadTime != _login.LoadTime) _login = (loadTime, TryLoginAsync());
            }

            var files = new FileAudit(data);
            var obstacle = FindFullDisk() ?? _loginError ?? files.FindUnwritableDirectory();
            var finding = await connection.QueryAsync([Findings], cancellationToken) is [var first, ..]
                ? string.Join('|', first)
                : files.Run(string.Join('|', keyFile));
            var retention = isOverridden == "t" && (long)LogPositions.Parse(keptMb) < managed.KeptWalMb
                ? "wal_keep_size is below max_retained_wal, so a failover may need a full copy; remove it, or set it under parameters"
                : "";
            (Problem, PreventsPromotion) = (obstacle ?? finding ?? retention, obstacle is not null);
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            Problem = $"its settings cannot be checked: {e.Message}";
        }
    }

    /// <summary>The lasting connection outlives a change of the access rules.</summary>
    private async Task<string?> TryLoginAsync()
    {
        try
        {
            await connection.QuerySeparatelyAsync(["select"], [], LoginTimeout, CancellationToken.None);
            return null;
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            return $"the keeper cannot open a new connection through the Unix socket, as it must after a restart: {e.Message}";
        }
    }

    private string? FindFullDisk() => data.Files.List(data.GetPath("pg_tblspc")).Select(static id => $"pg_tblspc/{id}")
        .Concat(["base", "pg_wal"]).Select(data.GetPath)
        .Where(path => data.Files.Run(() => new DriveInfo(path).AvailableFreeSpace) < FreeBytesMin)
        .Select(static path => $"the file system of {path} is full").FirstOrDefault();
}
