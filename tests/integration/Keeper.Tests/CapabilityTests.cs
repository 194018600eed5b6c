using Membership.Keeper.Resources;
using Membership.Keeper.Scripts;
using Membership.Linux;
using Membership.Supervision;

namespace Membership.Keeper.Tests;

/// <summary>Checks that no capability of a resource is lost, neither by its own class nor by a wrapper.</summary>
public sealed class CapabilityTests
{
    private static readonly Type[] Types = typeof(IResource).Assembly.GetTypes();

    private static readonly Type[] Capabilities =
    [
        .. Types.Where(static type => type.IsInterface && type.Namespace == typeof(IResource).Namespace
            && type != typeof(IResourceType) && !type.IsAssignableTo(typeof(IResource))),
    ];

    [Fact]
    public void No_member_of_a_resource_or_capability_has_a_default_body() =>
        Assert.All(
            Capabilities.Append(typeof(IResource)).SelectMany(static type => type.GetMethods()),
            static method => Assert.True(method.IsAbstract, method.Name));

    [Fact]
    public void Resource_with_a_member_of_a_capability_declares_that_capability()
    {
        var undeclared =
            from resource in Types
            where resource.IsClass && resource.IsAssignableTo(typeof(IResource))
            from capability in Capabilities
            where !resource.IsAssignableTo(capability) && capability.GetMethods().Any(method => resource.GetMethod(method.Name) is not null)
            select $"{resource.Name} does not declare {capability.Name}";

        Assert.Contains(typeof(IFreezable), Capabilities);
        Assert.Empty(undeclared);
    }

    [Fact]
    public async Task Wrapper_has_the_capabilities_that_it_does_not_mention()
    {
        var service = new RecordingResource();
        var wrapped = new UnmonitoredResource(new UnmonitoredResource(service, isStartUnfinished: false), isStartUnfinished: false);

        await wrapped.StopUnmanagedAsync(TimeSpan.FromSeconds(1));
        await wrapped.AbandonAsync();

        Assert.Equal(["stop unmanaged", "abandon"], service.Calls);
        Assert.Null(wrapped.Find<IFreezable>());
    }

    [Fact]
    public async Task Limit_shortens_the_stop_of_a_resource_without_a_timeout_of_its_own()
    {
        var service = new RecordingResource();

        await service.StopWithinAsync(TimeSpan.FromSeconds(30), limit: TimeSpan.FromSeconds(2));

        Assert.Equal(["stop within 2 s"], service.Calls);
    }

    private sealed class RecordingResource : IResource, IStopsUnmanaged, IAbandonable
    {
        public List<string> Calls { get; } = [];

        public TimeSpan? HealthCheckInterval => null;

        public TimeSpan StartTimeout => TimeSpan.Zero;

        public Task<string> Ended { get; } = new TaskCompletionSource<string>().Task;

        public ProcessKey? MainProcess => null;

        public bool HasPrerequisites => true;

        public Task StartAsync(CancellationToken cancellationToken) => Record("start");

        public void Adopt(ProcessKey? mainProcess) => Calls.Add("adopt");

        public Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken) => Task.FromResult(HealthCheckResult.Healthy);

        public Task StopAsync(TimeSpan timeout) => Record($"stop within {timeout.TotalSeconds} s");

        public void ForceStop() => Calls.Add("force stop");

        public Task StopUnmanagedAsync(TimeSpan timeout) => Record("stop unmanaged");

        public Task AbandonAsync() => Record("abandon");

        private Task Record(string call)
        {
            Calls.Add(call);
            return Task.CompletedTask;
        }
    }
}
