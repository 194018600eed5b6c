using System.Net.Sockets;
using System.Text;
using Membership.Daemon.Nodes;
using Membership.KeeperContract;
using Membership.Namespaces;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.Nodes;

public sealed class BridgeTieTests : IAsyncLifetime, IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("membership-tie.").FullName;
    private readonly TaskCompletionSource<BridgeEnd> _end = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _stop = new();
    private readonly CountingTime _time = new();
    private BridgeSocket? _listener;
    private Socket? _bridge;
    private Task _running = Task.CompletedTask;

    public async Task InitializeAsync()
    {
        var (api, mark) = (Path.Join(_directory, "api.sock"), new BridgeMark(_directory));
        _listener = BridgeSocket.Open(api);
        var tie = new BridgeTie(_listener, null, mark, () => TimeSpan.FromSeconds(8), _end.SetResult, NullLogger.Instance, _time);
        _running = Task.WhenAll(tie.Start(_stop.Token));
        BridgeTieProtocol.TryConnect(api)!.Dispose();   // as another daemon does to test for a stale socket
        _bridge = BridgeTieProtocol.TryConnect(api);
        Send(BridgeTieProtocol.FormatGreeting("/bin/sh"));
        await Eventually.HoldsAsync("the node is marked", TimeSpan.FromSeconds(30), () => mark.Exists);
        Assert.True(mark.IsProgramInstalled);
    }

    public async Task DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
    }

    public void Dispose()
    {
        _bridge?.Dispose();
        _listener?.Dispose();
        _stop.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task Bridge_that_exits_without_a_stop_has_failed()
    {
        _bridge!.Dispose();

        Assert.Equal("has exited unexpectedly", (await _end.Task).Failure);
    }

    [Fact]
    public async Task Silent_bridge_fails_only_after_the_tolerance()
    {
        for (var second = 1; second <= 8; second++) await _time.EndTimerAsync(second, TimeSpan.FromSeconds(1));
        await _time.WaitForTimerAsync(9);
        Assert.False(_end.Task.IsCompleted);

        await _time.EndTimerAsync(9, TimeSpan.FromSeconds(1));

        Assert.Equal("has not responded for 8 s", (await _end.Task).Failure);
    }

    [Fact]
    public async Task Pause_of_the_machine_is_not_blamed_on_the_bridge()
    {
        await _time.EndTimerAsync(1, TimeSpan.FromMinutes(1));
        await _time.WaitForTimerAsync(2);

        Send(BridgeTieProtocol.Stop);

        Assert.Null((await _end.Task).Failure);
    }

    private void Send(string line) => _bridge!.Send(Encoding.UTF8.GetBytes($"{line}\n"));

    private sealed class CountingTime : FakeTimeProvider
    {
        private int _timers;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = base.CreateTimer(callback, state, dueTime, period);
            Interlocked.Increment(ref _timers);
            return timer;
        }

        public Task WaitForTimerAsync(int number) =>
            Eventually.HoldsAsync($"timer {number} runs", TimeSpan.FromSeconds(30), () => Volatile.Read(ref _timers) >= number);

        public async Task EndTimerAsync(int number, TimeSpan after)
        {
            await WaitForTimerAsync(number);
            Advance(after);
        }
    }
}
