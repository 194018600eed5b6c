using System.Diagnostics;
using System.Net.Sockets;
using System.Text;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests how the keeper supervises commands that run under a lock. The test plays the role of <c>mbr lock run</c>.</summary>
public sealed class CommandTests : IDisposable
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    private readonly ControlGroup? _group = ControlGroup.TryCreate("membership-test-");
    private readonly CommandDeadline _time = CommandDeadline.Create();

    [GroupFact]
    public async Task A_command_is_killed_with_all_it_has_started_when_its_time_is_over_and_not_before()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await RunAsync();
        _time.Write(CommandDeadline.TimestampAfter(TimeSpan.FromMilliseconds(200)));
        using var socket = HandOver(keeper, _group!.KillFile);

        _time.Write(CommandDeadline.TimestampAfter(Deadline));
        await Task.Delay(300);
        Assert.True(_group.IsPopulated);

        _time.Write(0);
        socket.Dispose();
        await EndsAsync();
    }

    [GroupFact]
    public async Task A_command_whose_mbr_is_frozen_is_killed_and_its_connections_stay_open_until_then()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await RunAsync();
        _time.Write(CommandDeadline.TimestampAfter(TimeSpan.FromMilliseconds(100)));
        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(new UnixDomainSocketEndPoint(Path.Combine(keeper.Directory, "daemon.sock")));
        listener.Listen();
        var connection = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await connection.ConnectAsync(listener.LocalEndPoint!);
        using var daemon = await listener.AcceptAsync();
        using var socket = HandOver(keeper, _group!.KillFile, (int)connection.Handle);
        connection.Dispose();   // the keeper still holds the descriptor, so the peer does not see a close

        Assert.Equal(0, await daemon.ReceiveAsync(new byte[1]).WaitAsync(Deadline));

        Assert.False(Directory.Exists(_group.Path) && _group.IsPopulated);
    }

    [GroupFact]
    public async Task Only_who_can_end_a_group_himself_has_it_ended()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await RunAsync();
        var other = Path.Combine(keeper.Directory, "cgroup.kill");
        await File.WriteAllTextAsync(other, "");

        using var refused = HandOver(keeper, other);

        Assert.Equal(0, await refused.ReceiveAsync(new byte[1]).WaitAsync(Deadline));   // the keeper closes the connection immediately
        Assert.True(_group!.IsPopulated);
        Assert.Empty(await File.ReadAllTextAsync(other));
    }

    public void Dispose()
    {
        if (_group is null) return;
        ProcessFamily.Signal(_group.ListProcessKeys(), ProcessCalls.SignalKill);
        Assert.True(SpinWait.SpinUntil(() => _group.ListProcessIds().Count == 0, Deadline));
        _group.Remove();
        _time.Dispose();
    }

    /// <summary>Starts two processes in the cgroup. One of them is orphaned and runs in its own session.</summary>
    private async Task RunAsync()
    {
        using var process = Process.Start("/bin/sh", ["-c", $"echo $$ > {_group!.Path}/cgroup.procs; setsid -f sleep 300; exec sleep 300"]);
        await Eventually.HoldsAsync("two processes", Deadline, () => _group.ListProcessIds().Count == 2);
    }

    private Task EndsAsync() => Eventually.HoldsAsync("the cgroup be removed", Deadline, () => !Directory.Exists(_group!.Path));

    private Socket HandOver(KeeperRun keeper, string killFile, params int[] connections)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        socket.Connect(new UnixDomainSocketEndPoint(KeeperDirectory.GetCommandSocketPath(keeper.Directory)));
        using var kill = File.OpenHandle(killFile, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        PassedDescriptors.Send((int)socket.Handle, Encoding.UTF8.GetBytes(_group!.Name), [(int)kill.DangerousGetHandle(), _time.Descriptor, .. connections]);
        return socket;
    }
}
