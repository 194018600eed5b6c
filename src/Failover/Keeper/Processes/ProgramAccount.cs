using System.Globalization;
using Membership.Linux;

namespace Membership.Keeper.Processes;

/// <summary>The user and group that a program runs as. Thread-safe.</summary>
/// <remarks>
/// <c>posix_spawn</c> cannot change the user, so <c>setpriv</c> does and then execs the program. The program keeps the process ID, session,
/// cgroup and marker of the spawned process, so it is found and stopped like any other.
/// </remarks>
/// <param name="user">A user name or ID, or null for the keeper's user.</param>
/// <param name="group">A group name or ID, or null for the user's primary group.</param>
/// <param name="environment">The configured variables, which take precedence over those of the account.</param>
internal sealed class ProgramAccount(string? user, string? group, IReadOnlyDictionary<string, string>? environment)
{
    private const string SetprivPath = "/usr/bin/setpriv";

    /// <summary>The time limit for a lookup, which may involve a directory service such as LDAP.</summary>
    private static readonly TimeSpan LookupTimeout = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private Thread? _lookup;
    private volatile string[]? _wrapper;   // Kept once found, so that a later outage of a directory service does not affect it.
    private volatile string _error = "";
    private volatile UserAccount? _userAccount;

    /// <summary>True while a lookup has no answer, also after <see cref="FindError"/> has given up on it.</summary>
    public bool IsLookupPending
    {
        get
        {
            lock (_gate) return _lookup is { IsAlive: true };
        }
    }

    /// <summary>Returns the command that runs the given one under this account. May block for the lookup.</summary>
    /// <exception cref="ResourceException">The account does not exist or cannot be used.</exception>
    public IReadOnlyList<string> Wrap(IReadOnlyList<string> command) =>
        FindError() is { } error ? throw new ResourceException(error) : [.. _wrapper ?? [], .. command];

    /// <summary>Makes the user the owner of an output pipe, so that its programs can open /dev/stdout and /dev/stderr.</summary>
    /// <exception cref="ResourceException">The account cannot be used, or the owner cannot be changed.</exception>
    public void GrantPipe(string path)
    {
        if (FindError() is { } error) throw new ResourceException(error);
        if (_userAccount is { } account && FileCalls.ChangeOwner(path, account.Id, uint.MaxValue) != 0)
            throw new ResourceException($"cannot give the pipe {path} to user {user}: {Libc.Describe(Libc.Errno)}");
    }

    /// <summary>Returns why no program can run under this account, or null if one can. May block for the lookup.</summary>
    public string? FindError()
    {
        if ((user is null && group is null) || _wrapper is not null) return null;
        Thread lookup;
        lock (_gate)
        {
            if (_lookup is not { IsAlive: true })
            {
                _lookup = new Thread(LookUp) { IsBackground = true, Name = "account lookup" };
                _lookup.Start();
            }

            lookup = _lookup;
        }

        if (!lookup.Join(LookupTimeout))
            return $"the lookup of {(user is null ? $"group {group}" : $"user {user}")} timed out after {LookupTimeout.TotalSeconds} s";
        return _wrapper is null ? _error : null;
    }

    private void LookUp()
    {
        try
        {
            _wrapper = BuildWrapper();
        }
        catch (Exception e) when (e is ResourceException or IOException)
        {
            _error = e.Message;
        }
    }

    private string[] BuildWrapper()
    {
        var account = _userAccount = user is null
            ? null
            : Accounts.FindUser(user) ?? throw new ResourceException($"user {user} does not exist on this node");
        var groupId = group is null
            ? account?.GroupId
            : Accounts.FindGroupId(group) ?? throw new ResourceException($"group {group} does not exist on this node");
        if (ProcessCalls.GetEffectiveUserId() is not 0 and var self)
            return account?.Id == self && group is null
                ? []
                : throw new ResourceException("user and group require that membership-keeper runs as root");
        if (!File.Exists(SetprivPath)) throw new ResourceException($"user and group require {SetprivPath}, which is part of util-linux");
        var setGroup = string.Create(CultureInfo.InvariantCulture, $"--regid={groupId}");
        if (account is null) return [SetprivPath, setGroup, "--clear-groups", "--"];
        (string Name, string Value)[] variables = [("HOME", account.Home), ("USER", account.Name), ("LOGNAME", account.Name)];
        return
        [
            "/usr/bin/env",
            .. variables.Where(each => environment?.ContainsKey(each.Name) != true).Select(static each => $"{each.Name}={each.Value}"),
            SetprivPath, $"--reuid={account.Name}", setGroup, "--init-groups", "--",
        ];
    }
}
