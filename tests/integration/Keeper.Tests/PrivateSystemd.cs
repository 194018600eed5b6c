using System.Diagnostics;
using Membership.Keeper.Processes;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>A systemd for one test: a manager of user units behind a <c>/run</c> of its own, where <c>systemctl</c> takes it for the machine's.</summary>
/// <remarks>It moves every process that it finds in its control group to one below that. So it gets a group of its own and sees no other hierarchy: else it would move the whole machine, the tests included.</remarks>
internal sealed class PrivateSystemd : IDisposable
{
    private const string Begin = """
        umount --lazy /sys/fs/cgroup && mount -t cgroup2 cgroup2 /sys/fs/cgroup && echo $$ >"/sys/fs/cgroup/$0/cgroup.procs" || exit
        mount -t tmpfs tmpfs /etc/init.d && mount -t tmpfs tmpfs /run && mkdir -p /run/manager/systemd/user /run/systemd/system && chmod 700 /run/manager
        ln -s /run/manager/systemd/private /run/systemd/private
        XDG_RUNTIME_DIR=/run/manager HOME=/run/manager exec /lib/systemd/systemd --user
        """;

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    private readonly ControlGroup _group = ControlGroup.TryCreate("systemd-of-a-test-", (ulong)Stopwatch.GetTimestamp()) ?? throw new InvalidOperationException("systemd needs a group of cgroup v2, and none can be made here");
    private readonly Process _manager;

    private PrivateSystemd() => _manager = Process.Start("unshare", ["--mount", "sh", "-c", Begin, _group.Name]);

    /// <summary>A command that becomes one which sees this systemd.</summary>
    public string[] Through => ["nsenter", $"--mount=/proc/{_manager.Id}/ns/mnt"];

    /// <summary>With one unit; returns when it answers.</summary>
    public static async Task<PrivateSystemd> StartAsync(string unit, string text)
    {
        var systemd = new PrivateSystemd();
        await Eventually.HoldsAsync("systemd answer", Deadline, () => systemd.Say("list-units").Code == 0);
        systemd.Describe(unit, text);
        return systemd;
    }

    /// <summary>One more unit.</summary>
    public void Describe(string unit, string text)
    {
        File.WriteAllText($"/proc/{_manager.Id}/root/run/manager/systemd/user/{unit}", text);
        Assert.Equal(0, Say("daemon-reload").Code);
    }

    /// <summary>Writes a script into its <c>/etc/init.d</c>.</summary>
    public void Write(string script, string text)
    {
        var path = $"/proc/{_manager.Id}/root/etc/init.d/{script}";
        File.WriteAllText(path, text);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }

    /// <summary>Types <c>systemctl</c>.</summary>
    public (int Code, string Output, string Error) Say(params string[] words) => Command.Execute(Through[0], [.. Through[1..], "systemctl", .. words]);

    /// <summary>Ends it with its units.</summary>
    public void Dispose()
    {
        _ = Posix.Kill(_manager.Id, Posix.SignalTerminate);
        _manager.WaitForExit();
        _manager.Dispose();
        File.WriteAllText(_group.KillFile, "1");   // what units with KillMode=process have left
        _group.Remove();
    }
}
