using System.Diagnostics;
using System.Net.Sockets;
using System.Text;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests how the keeper supervises commands that run under a lock. The test plays the role of <c>mbr lock run</c>.</summary>
public sealed class LockCommandTests : IDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    private readonly ControlGroup? _group = ControlGroup.TryCreate("membership-test-");
    private readonly CommandDeadline _commandDeadline = CommandDeadline.Create();

    [CgroupFact]
    public async Task Lock_command_and_its_children_are_killed_at_the_deadline_and_not_before()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await StartProcessesAsync();
        _commandDeadline.Write(CommandDeadline.TimestampAfter(TimeSpan.FromMilliseconds(200)));
        using var socket = RegisterWithKeeper(keeper, _group!.KillFilePath);

        _commandDeadline.Write(CommandDeadline.TimestampAfter(WaitTimeout));
        await Task.Delay(300);
        Assert.True(_group.IsPopulated);

        _commandDeadline.Write(0);
        socket.Dispose();
        await WaitForCgroupRemovalAsync();
    }

    [CgroupFact]
    public async Task Lock_command_of_a_frozen_mbr_is_killed_before_its_daemon_connections_close()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await StartProcessesAsync();
        _commandDeadline.Write(CommandDeadline.TimestampAfter(TimeSpan.FromMilliseconds(100)));
        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(new UnixDomainSocketEndPoint(Path.Combine(keeper.Directory, "daemon.sock")));
        listener.Listen();
        var connection = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await connection.ConnectAsync(listener.LocalEndPoint!);
        using var daemon = await listener.AcceptAsync();
        using var socket = RegisterWithKeeper(keeper, _group!.KillFilePath, (int)connection.Handle);
        connection.Dispose();   // the keeper still holds the descriptor, so the peer does not see a close

        Assert.Equal(0, await daemon.ReceiveAsync(new byte[1]).WaitAsync(WaitTimeout));

        Assert.False(Directory.Exists(_group.Path) && _group.IsPopulated);
    }

    [CgroupFact]
    public async Task Keeper_rejects_a_caller_that_does_not_pass_the_real_kill_file_of_the_cgroup()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await StartProcessesAsync();
        var fakeKillFile = Path.Combine(keeper.Directory, "cgroup.kill");
        await File.WriteAllTextAsync(fakeKillFile, "");

        using var refused = RegisterWithKeeper(keeper, fakeKillFile);

        Assert.Equal(0, await refused.ReceiveAsync(new byte[1]).WaitAsync(WaitTimeout));   // the keeper closes the connection immediately
        Assert.True(_group!.IsPopulated);
        Assert.Empty(await File.ReadAllTextAsync(fakeKillFile));
    }

    public void Dispose()
    {
        if (_group is null) return;
        ProcessFamily.Signal(_group.ListProcessKeys(), ProcessCalls.SignalKill);
        Assert.True(SpinWait.SpinUntil(() => _group.ListProcessIds().Count == 0, WaitTimeout));
        _group.Remove();
        _commandDeadline.Dispose();
    }

    /// <summary>Starts two processes in the cgroup. One of them is orphaned and runs in its own session.</summary>
    private async Task StartProcessesAsync()
    {
        using var process = Process.Start("/bin/sh", ["-c", $"echo $$ > {_group!.Path}/cgroup.procs; setsid -f sleep 300; exec sleep 300"]);
        await Eventually.HoldsAsync("two processes", WaitTimeout, () => _group.ListProcessIds().Count == 2);
    }

    private Task WaitForCgroupRemovalAsync() =>
        Eventually.HoldsAsync("the cgroup be removed", WaitTimeout, () => !Directory.Exists(_group!.Path));

    private Socket RegisterWithKeeper(KeeperHarness keeper, string killFile, params int[] connections)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        socket.Connect(new UnixDomainSocketEndPoint(KeeperDirectory.GetLockCommandSocketPath(keeper.Directory)));
        using var kill = File.OpenHandle(killFile, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        DescriptorPassing.Send(
            (int)socket.Handle, Encoding.UTF8.GetBytes(_group!.RelativePath),
            [(int)kill.DangerousGetHandle(), _commandDeadline.Descriptor, .. connections]);
        return socket;
    }
}
