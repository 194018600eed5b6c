using Grpc.Core;
using Membership.Grpc.Server;
using Membership.Grpc.Unix;
using Membership.Namespaces;
using Membership.V1;

namespace Membership.Daemon.Tests;

/// <summary>Tests the check that makes a test harness fail a test when its daemon has logged an unexpected exception.</summary>
public sealed class UnexpectedErrorsTests
{
    [Theory]
    [InlineData(true, "2026-01-01T00:00:00.000Z fail: Membership.Grpc.Server.Calls.CallGuard[6900] The call failed")]
    [InlineData(true, "<3>Membership.Grpc.Server.Calls.CallGuard[6900] The call failed")]
    [InlineData(true, """{"EventId":6900,"LogLevel":"Error"}""")]
    [InlineData(true, "membership-keeper: stopped by an internal error; please report it:")]
    [InlineData(true, "Unhandled exception. System.OverflowException: TimeSpan overflowed")]
    [InlineData(true, "2026-01-01T00:00:00.000Z warn: Kestrel[13] failed System.IO.IOException: x    at Membership.Daemon.Page.Serve()")]
    [InlineData(false, "2026-01-01T00:00:00.000Z dbug: Kestrel[19] reset System.IO.IOException: x    at System.Net.Sockets.Socket.Read()")]
    [InlineData(false, "2026-01-01T00:00:00.000Z fail: Membership.Daemon[6010] the disk is full; listening at 127.0.0.1:6900")]
    public void Unexpected_exceptions_are_recognized_in_every_log_format(bool isReport, string line) =>
        Assert.Equal(isReport, UnexpectedErrorCollector.IsErrorReport(line));

    [Fact]
    public async Task An_exception_in_a_service_fails_the_test()
    {
        var errors = new UnexpectedErrorCollector();

        await CallFailingServiceAsync(errors);

        Assert.Contains(nameof(DivideByZeroException), Assert.Throws<InvalidOperationException>(errors.ThrowIfAny).Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_expected_exception_is_allowed_but_must_occur()
    {
        var errors = new UnexpectedErrorCollector();
        errors.Expect(nameof(DivideByZeroException));
        await CallFailingServiceAsync(errors);
        errors.ThrowIfAny();

        errors.Expect(nameof(DivideByZeroException));

        Assert.Throws<InvalidOperationException>(errors.ThrowIfAny);
    }

    [Fact]
    public void Expecting_an_exception_covers_its_whole_stack_trace_but_no_other_exception()
    {
        var errors = new UnexpectedErrorCollector();
        errors.Expect("IOException");
        string[] log = ["stopped; please report it:", "System.IO.IOException: x", "   at Membership.Keeper.Run()",
            "[6900] OverflowException"];
        foreach (var line in log) errors.InspectLogLine(line);

        var failure = Assert.Throws<InvalidOperationException>(errors.ThrowIfAny);

        Assert.Equal("A program logged an unexpected exception: [6900] OverflowException", failure.Message);
    }

    private static async Task CallFailingServiceAsync(UnexpectedErrorCollector errors)
    {
        var directory = Directory.CreateTempSubdirectory("membership-errors-");
        try
        {
            var socket = Path.Combine(directory.FullName, "api.sock");
            var settings = new GrpcServerSettings { SocketPath = socket, LoggerFactory = UnexpectedErrorLogger.Create(errors) };
            await using var server = await GrpcServer.StartAsync(settings, map => map.MapGrpcService(new FailingLockService()),
                CancellationToken.None);
            using var channel = UnixChannel.Open(socket);
            var locks = new LockService.LockServiceClient(channel);
            await Assert.ThrowsAsync<RpcException>(async () => await locks.ListLocksAsync(new ListLocksRequest()));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private sealed class FailingLockService : LockService.LockServiceBase
    {
        public override Task<ListLocksResponse> ListLocks(ListLocksRequest request, ServerCallContext context) =>
            throw new DivideByZeroException();
    }
}
