using System.Diagnostics;
using System.Net.Sockets;
using System.Text;
using Membership.Keeper.Commands;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests how the keeper supervises commands that run under a lock. The test plays the role of <c>mbr lock run</c>.</summary>
[Trait("Depth", "daemons")]
public sealed class LockCommandTests : IAsyncLifetime, IDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    private readonly ControlGroup? _group = ControlGroup.TryCreate("membership-test-");
    private readonly CommandDeadline _commandDeadline = CommandDeadline.Create();

    [CgroupFact]
    public async Task Lock_command_and_its_children_are_killed_at_the_deadline_and_not_before()
    {
        var time = new ObservedTimeProvider();
        var step = TimeSpan.FromMilliseconds(20);
        long After(TimeSpan span) => time.GetTimestamp() + (long)(span.TotalSeconds * time.TimestampFrequency);
        Task WaitForDeadlineCheckAsync()
        {
            var before = time.TimestampCount;

            // The first timestamp may be from before this call, and the third shows that the check with the second has ended.
            return Eventually.HoldsAsync("a whole check of the deadline", WaitTimeout, () => time.TimestampCount >= before + 3);
        }

        await StartProcessesAsync();
        _commandDeadline.Write(After(step));
        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        var endPoint = new UnixDomainSocketEndPoint($"\0lock-{Guid.NewGuid():N}");
        listener.Bind(endPoint);
        listener.Listen();
        using var socket = Register(endPoint, _group!.KillFilePath);
        using var accepted = listener.Accept();
        using var command = SupervisedLockCommand.ReceiveRegistration(accepted);
        Assert.NotNull(command);
        var supervising = Task.Run(() => command.WaitAndKill(new KeeperLog(TextWriter.Null), time));
        await WaitForDeadlineCheckAsync();

        _commandDeadline.Write(After(3 * step));
        time.Advance(2 * step);
        await WaitForDeadlineCheckAsync();
        Assert.True(_group.IsPopulated);
        time.Advance(step);

        await supervising.WaitAsync(WaitTimeout);
        await WaitForCgroupRemovalAsync();
    }

    [CgroupFact]
    public async Task Lock_command_and_its_children_are_killed_when_mbr_closes_its_connection()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await StartProcessesAsync();
        _commandDeadline.Write(CommandDeadline.TimestampAfter(TimeSpan.FromMinutes(10)));

        RegisterWithKeeper(keeper, _group!.KillFilePath).Dispose();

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

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        if (_group is null) return;
        ProcessFamily.Signal(_group.ListProcessKeys(), ProcessCalls.SignalKill);
        await Eventually.HoldsAsync("the processes exit", WaitTimeout, () => _group.ListProcessIds().Count == 0);
        _group.Remove();
    }

    public void Dispose() => _commandDeadline.Dispose();

    /// <summary>Starts two processes in the cgroup. One of them is orphaned and runs in its own session.</summary>
    private async Task StartProcessesAsync()
    {
        using var process = Process.Start("/bin/sh", ["-c", $"echo $$ > {_group!.Path}/cgroup.procs; setsid -f sleep 300; exec sleep 300"]);
        await Eventually.HoldsAsync("two processes", WaitTimeout, () => _group.ListProcessIds().Count == 2);
    }

    private Task WaitForCgroupRemovalAsync() =>
        Eventually.HoldsAsync("the cgroup be removed", WaitTimeout, () => !Directory.Exists(_group!.Path));

    private Socket RegisterWithKeeper(KeeperHarness keeper, string killFile, params int[] connections) =>
        Register(new UnixDomainSocketEndPoint(KeeperDirectory.GetLockCommandSocketPath(keeper.Directory)), killFile, connections);

    private Socket Register(UnixDomainSocketEndPoint endPoint, string killFile, params int[] connections)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        socket.Connect(endPoint);
        using var kill = File.OpenHandle(killFile, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        DescriptorPassing.Send(
            (int)socket.Handle, Encoding.UTF8.GetBytes(_group!.RelativePath),
            [(int)kill.DangerousGetHandle(), _commandDeadline.Descriptor, .. connections]);
        return socket;
    }
}
