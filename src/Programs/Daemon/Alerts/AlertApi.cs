using Grpc.Core;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.V1;
using Microsoft.AspNetCore.Routing;

namespace Membership.Daemon.Alerts;

/// <summary>Implements AlertService from proto/membership/v1/alerts.proto. Callers are authorized before they reach this class.</summary>
internal sealed class AlertApi(AlertDispatcher dispatcher) : AlertService.AlertServiceBase, IDaemonModule
{
    /// <summary>The number of tests in progress. With the real deliveries, they must leave the keeper some free connections.</summary>
    private int _testCount;

    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    public override async Task<TestAlertsResponse> TestAlerts(TestAlertsRequest request, ServerCallContext context)
    {
        var receivers = dispatcher.Receivers.Where(each => request.Name.Length == 0 || each.Name == request.Name).ToList();
        if (receivers.Count == 0) throw CreateNotFound(request.Name);
        try
        {
            if (Interlocked.Increment(ref _testCount) > 1)
                throw RichError
                    .Of(StatusCode.FailedPrecondition, "ALERT_TEST_RUNNING", "another test is in progress. Try again when it has ended.")
                    .ToException();
            var results = await Task.WhenAll(receivers.Select(each => dispatcher.TestAsync(each, context.CancellationToken)));
            return new TestAlertsResponse { Node = dispatcher.LocalNodeName, Results = { results } };
        }
        finally
        {
            Interlocked.Decrement(ref _testCount);
        }
    }

    private RpcException CreateNotFound(string name)
    {
        var known = dispatcher.Receivers.Select(static each => each.Name).ToList();
        var text = known.Count == 0
            ? $"{dispatcher.LocalNodeName} has no receivers of alerts. Add the section alerts to the configuration."
            : $"receiver {Printable.Quote(name)} not found. Use {NameListFormatter.Join(known, "or")}.";
        return RichError.Of(StatusCode.NotFound, "NO_ALERT_RECEIVER", text).ToException();
    }
}
