using Grpc.Core;
using Membership.V1;

namespace Membership.Client.Tests;

/// <summary>A fake resource service with one resource, web, and two nodes. Each change advances the log position by one.</summary>
internal sealed partial class FakeResourceService : ResourceService.ResourceServiceBase
{
    private readonly Lock _gate = new();
    private ResourceTable _table = new()
    {
        Resources =
        {
            new ResourceStatus
            {
                Name = "web",
                Type = "process",
                State = ResourceState.Running,
                Owner = 1,
                Wanted = 1,
                Hold = 1,
                Reason = "n1 is the first node it prefers",
            },
        },
        Nodes = { new ResourceNode { Node = 1, Name = "n1", Present = true }, new ResourceNode { Node = 2, Name = "n2", Present = true } },
        Quorate = true,
        Clear = true,
        Era = 3,
        Place = 7,
    };

    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>All requests other than reads and watches, in the order of arrival.</summary>
    public List<object> Requests { get; } = [];

    /// <summary>The number of watches that clients have started.</summary>
    public int WatchCount { get; private set; }

    /// <summary>Publishes a new resource table with the given change at the next log position.</summary>
    public ResourceTable UpdateTable(Action<ResourceTable, ResourceStatus> change)
    {
        lock (_gate)
        {
            _table = _table.Clone();
            _table.Place++;
            change(_table, _table.Resources[0]);
            var changed = _changed;
            _changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            changed.TrySetResult();
            return _table;
        }
    }

    public override Task<GetResourcesResponse> GetResources(GetResourcesRequest request, ServerCallContext context)
    {
        lock (_gate) return Task.FromResult(new GetResourcesResponse { Table = _table });
    }

    public override async Task WatchResources(
        WatchResourcesRequest request, IServerStreamWriter<WatchResourcesResponse> responseStream, ServerCallContext context)
    {
        lock (_gate) WatchCount++;
        while (true)
        {
            Task changed;
            ResourceTable table;
            lock (_gate) (changed, table) = (_changed.Task, _table);
            await responseStream.WriteAsync(new WatchResourcesResponse { Table = table });
            await changed.WaitAsync(context.CancellationToken);
        }
    }

    public override Task<ActOnResourceResponse> ActOnResource(ActOnResourceRequest request, ServerCallContext context)
    {
        if (request.Name != "web") throw new RpcException(new Status(StatusCode.NotFound, $"resource {request.Name} not found"));
        lock (_gate) Requests.Add(request);
        var table = UpdateTable((_, web) =>
        {
            if (request.Action is ResourceAction.Move)
                (web.State, web.Wanted, web.MovedTo) = (ResourceState.Stopping, request.Node, request.Node);
        });
        return Task.FromResult(new ActOnResourceResponse { Resource = table.Resources[0], Era = table.Era, Place = table.Place });
    }

    public override Task<StartResourceWithoutResponse> StartResourceWithout(StartResourceWithoutRequest request, ServerCallContext context)
    {
        lock (_gate) Requests.Add(request);
        return Task.FromResult(new StartResourceWithoutResponse { Change = new ActOnResourceResponse { Era = 7 } });
    }

    public override Task<SetNodeStandbyResponse> SetNodeStandby(SetNodeStandbyRequest request, ServerCallContext context)
    {
        lock (_gate) Requests.Add(request);
        return Task.FromResult(new SetNodeStandbyResponse
        {
            Table = UpdateTable((table, _) => table.Nodes.Single(node => node.Node == request.Node).Standby = request.Standby),
        });
    }

    public override Task<ConfirmNodeDownResponse> ConfirmNodeDown(ConfirmNodeDownRequest request, ServerCallContext context)
    {
        lock (_gate) Requests.Add(request);
        return Task.FromResult(new ConfirmNodeDownResponse
        {
            Table = UpdateTable((table, _) => table.Nodes.Single(node => node.Node == request.Node).ConfirmedDown = true),
        });
    }

    public override Task<ExplainResourceResponse> ExplainResource(ExplainResourceRequest request, ServerCallContext context)
    {
        lock (_gate)
            return Task.FromResult(new ExplainResourceResponse
            {
                Resource = _table.Resources[0],
                Decision = $"{request.Name} runs on n1, the first node it prefers",
            });
    }
}
