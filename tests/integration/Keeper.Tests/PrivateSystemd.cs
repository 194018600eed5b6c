using System.Diagnostics;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>
/// A systemd instance for one test: a user manager with a private <c>/run</c>, which <c>systemctl</c> treats as the system manager.
/// </summary>
/// <remarks>
/// Systemd moves every process in its cgroup into a child cgroup. This instance therefore gets its own cgroup and sees no other hierarchy.
/// Otherwise it would move every process on the host, including the tests.
/// </remarks>
internal sealed class PrivateSystemd : IDisposable
{
    private const string StartScript = """
        umount --lazy /sys/fs/cgroup && mount -t cgroup2 cgroup2 /sys/fs/cgroup && echo $$ >"/sys/fs/cgroup/$0/cgroup.procs" || exit
        mount -t tmpfs tmpfs /etc/init.d && mount -t tmpfs tmpfs /run && mkdir -p /run/manager/systemd/user /run/systemd/system && chmod 700 /run/manager
        ln -s /run/manager/systemd/private /run/systemd/private
        if [ "$1" = journal ]; then
            mount -t tmpfs tmpfs /var/log && mkdir /run/systemd/journald.conf.d || exit
            printf '[Journal]\nStorage=volatile\nReadKMsg=no\nAudit=\nForwardToWall=no\n' >/run/systemd/journald.conf.d/test.conf
            # journald derives a unit's name from its cgroup path, which must therefore start at this instance.
            unshare --cgroup --net /lib/systemd/systemd-journald &
            until [ -S /run/systemd/journal/io.systemd.journal ]; do kill -0 $! || exit; sleep 0.01; done
        fi
        XDG_RUNTIME_DIR=/run/manager HOME=/run/manager exec /lib/systemd/systemd --user
        """;

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    private readonly ControlGroup _group = ControlGroup.TryCreate("systemd-of-a-test-", (ulong)Stopwatch.GetTimestamp())
        ?? throw new InvalidOperationException("systemd needs a cgroup (v2), but none can be created on this host");
    private readonly Process _manager;

    private PrivateSystemd(bool withJournal) =>
        _manager = Process.Start("unshare", ["--mount", "sh", "-c", StartScript, _group.RelativePath, withJournal ? "journal" : ""]);

    /// <summary>A wrapper command that execs another command in this systemd's mount namespace.</summary>
    public string[] WrapperCommand => ["nsenter", $"--mount=/proc/{_manager.Id}/ns/mnt"];

    /// <summary>Starts systemd, waits until it responds and installs one unit.</summary>
    /// <param name="withJournal">True to also run a journald that only this instance uses.</param>
    public static async Task<PrivateSystemd> StartAsync(string unit, string text, bool withJournal = false)
    {
        var systemd = new PrivateSystemd(withJournal);
        await Eventually.HoldsAsync("systemd respond", Deadline, () => systemd.Systemctl("list-units").Code == 0);
        systemd.AddUnit(unit, text);
        return systemd;
    }

    /// <summary>Installs a unit file and reloads systemd.</summary>
    public void AddUnit(string unit, string text)
    {
        File.WriteAllText($"/proc/{_manager.Id}/root/run/manager/systemd/user/{unit}", text);
        Assert.Equal(0, Systemctl("daemon-reload").Code);
    }

    /// <summary>Installs a shell script as a generator of units, and reloads systemd.</summary>
    public void AddGenerator(string script)
    {
        var folder = Directory.CreateDirectory($"/proc/{_manager.Id}/root/run/systemd/user-generators");
        ExecutableFile.Write(Path.Join(folder.FullName, "test"), $"#!/bin/sh\n{script}\n");
        Assert.Equal(0, Systemctl("daemon-reload").Code);
    }

    /// <summary>Writes a script into this instance's private <c>/etc/init.d</c>.</summary>
    public void WriteInitScript(string script, string text)
    {
        var path = $"/proc/{_manager.Id}/root/etc/init.d/{script}";
        ExecutableFile.Write(path, text);
    }

    /// <summary>Runs <c>systemctl</c> against this instance.</summary>
    public (int Code, string Output, string Error) Systemctl(params string[] arguments) =>
        ExternalCommand.Execute(WrapperCommand[0], [.. WrapperCommand[1..], "systemctl", .. arguments]);

    /// <summary>Stops or continues the manager. While it is stopped, every query hangs.</summary>
    public void SetPaused(bool isPaused) =>
        _ = ProcessCalls.Kill(_manager.Id, isPaused ? ProcessCalls.SignalStop : ProcessCalls.SignalContinue);

    /// <summary>Stops this systemd instance and its units.</summary>
    public void Dispose()
    {
        _ = ProcessCalls.Kill(_manager.Id, ProcessCalls.SignalTerminate);
        _manager.WaitForExit();
        _manager.Dispose();
        File.WriteAllText(_group.KillFilePath, "1");   // kills processes left behind by units with KillMode=process
        _group.Remove();
    }
}
