using System.Diagnostics;
using System.Net.Sockets;
using System.Text;
using Membership.Daemon.Infrastructure;
using Membership.KeeperContract;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Tests.Infrastructure;

[Collection(NonParallelCollection.Name)]   // starts a process
public sealed class CommandLineTests
{
    [Fact]
    public void Option_value_may_follow_a_space_or_an_equals_sign()
    {
        var line = CommandLine.Parse(
            ["--config", "/a", "--node=n1", "--log-level", "debug", "--log-format=json", "--allow-fault-injection"]);

        Assert.Equal(
            ("/a", "n1", LogLevel.Debug, LogFormat.Json, true),
            (line.ConfigFile, line.NodeName, line.LogLevel, line.LogFormat, line.AllowFaultInjection));
        Assert.Equal(CommandLine.DefaultStateDirectory, line.StateDirectory);
    }

    [Theory]
    [InlineData("--check-config", CommandLine.DefaultConfig)]
    [InlineData("--check-config /x", "/x")]
    [InlineData("--check-config=/x --json", "/x")]
    [InlineData("--config /x --check-config", "/x")]
    [InlineData("--check-config --effective --config /x", "/x")]
    public void Check_config_takes_its_file_with_or_without_config(string arguments, string file)
    {
        var line = CommandLine.Parse(arguments.Split(' '));

        Assert.True(line.CheckConfig);
        Assert.Equal(file, line.ConfigFile);
    }

    [Theory]
    [InlineData("--confg /x", "did you mean --config?")]
    [InlineData("--config", "--config needs a value")]
    [InlineData("--config --node", "--config needs a value")]
    [InlineData("--node a --node b", "is specified twice")]
    [InlineData("--log-level loud", "is invalid; expected error, warning, information, debug or trace")]
    [InlineData("--listen 127.0.0.1:7801", "--listen requires --dev")]
    [InlineData("--dev --listen 7801", "is invalid; expected an address and port")]
    [InlineData("--dev --config /x", "--config cannot be used with --dev")]
    [InlineData("--witness --dev", "--witness cannot be used with --dev")]
    [InlineData("--version=1", "takes no value")]
    [InlineData("--page here", "is invalid; expected an address and port")]
    [InlineData("--effective", "requires --check-config")]
    [InlineData("stray", "unknown option stray")]
    public void Invalid_command_line_fails_with_exit_code_64_and_an_explanation(string arguments, string expected)
    {
        var refused = Assert.Throws<DaemonStartException>(() => CommandLine.Parse(arguments.Split(' ')));

        Assert.Equal(ExitCode.Usage, refused.ExitCode);
        Assert.Contains(expected, refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Systemd_is_notified_through_a_path_or_an_abstract_socket(bool isAbstract)
    {
        var name = Path.Combine(Path.GetTempPath(), $"notify-{Guid.NewGuid():N}");
        using var listener = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        listener.Bind(new UnixDomainSocketEndPoint(isAbstract ? "\0" + name : name));
        listener.ReceiveTimeout = 10_000;
        var manager = new SystemdNotifier(isAbstract ? "@" + name : name, "10000000", null, (state, why) => Assert.Fail($"{state}: {why}"));

        manager.NotifyReady("good");
        manager.NotifyStopping();

        var buffer = new byte[200];
        Assert.Equal("READY=1\nSTATUS=good", Encoding.UTF8.GetString(buffer, 0, listener.Receive(buffer)));
        Assert.StartsWith("STOPPING=1", Encoding.UTF8.GetString(buffer, 0, listener.Receive(buffer)), StringComparison.Ordinal);
        Assert.Equal(TimeSpan.FromSeconds(5), manager.WatchdogFeedInterval);
        File.Delete(name);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Startup_failure_is_reported_to_systemd_with_its_reason()
    {
        var name = $"notify-{Guid.NewGuid():N}";
        using var listener = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified) { ReceiveTimeout = 10_000 };
        listener.Bind(new UnixDomainSocketEndPoint("\0" + name));
        var start = new ProcessStartInfo(
            Path.Combine(AppContext.BaseDirectory, "membershipd"),
            ["--config", "/nonexistent/m.yaml"])
        { RedirectStandardError = true, Environment = { ["NOTIFY_SOCKET"] = "@" + name } };

        using var daemon = Process.Start(start)!;
        var standardError = await daemon.StandardError.ReadToEndAsync();
        await daemon.WaitForExitAsync();

        var buffer = new byte[1000];
        Assert.Equal(
            (ExitCode.Configuration, $"STATUS=failed to start: {standardError.TrimEnd()}"),
            (daemon.ExitCode, Encoding.UTF8.GetString(buffer, 0, listener.Receive(buffer))));
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public void Ready_notification_is_retried_if_the_systemd_socket_queue_is_full()
    {
        var name = "\0" + Guid.NewGuid().ToString("N");
        using var listener = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified) { ReceiveTimeout = 10_000 };
        listener.Bind(new UnixDomainSocketEndPoint(name));
        List<string> unsent = [];
        var manager = new SystemdNotifier("@" + name[1..], "10000000", null, (state, _) => unsent.Add(state));
        while (unsent.Count == 0) manager.NotifyAlive();

        manager.NotifyReady("good");
        var buffer = new byte[200];
        listener.Receive(buffer);
        manager.NotifyAlive();
        manager.NotifyAlive();

        Assert.Equal("READY=1 STATUS=good", unsent[1]);
        string received;
        do received = Encoding.UTF8.GetString(buffer, 0, listener.Receive(buffer));
        while (received == "WATCHDOG=1");
        Assert.Equal("READY=1\nWATCHDOG=1", received);
    }

    [Fact]
    public void Systemd_watchdog_for_another_process_is_ignored() =>
        Assert.Null(new SystemdNotifier("@nobody", "10000000", "1", (_, _) => Assert.Fail("sent")).WatchdogFeedInterval);

    [Fact]
    public void No_notification_is_sent_without_a_systemd_socket() =>
        new SystemdNotifier(null, "1000", null, (_, _) => Assert.Fail("sent")).NotifyReady("x");
}
