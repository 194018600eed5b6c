using Google.Protobuf;
using Membership.Client;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Membership.Testing.Tests;

/// <summary>Tests that the SDK's interfaces can be injected and mocked.</summary>
public sealed class ClientInterfaceTests
{
    [Fact]
    public void Every_result_of_the_interfaces_can_be_created_by_a_mock_and_is_no_protobuf_message()
    {
        HashSet<Type> results = [];
        Visit(typeof(IMembershipClient));

        Assert.Contains(typeof(IHeldLock), results);
        Assert.DoesNotContain(results, static type => type.IsAssignableTo(typeof(IMessage)));
        Assert.DoesNotContain(results, static type => IsOwn(type) && type is { IsClass: true, IsSealed: true } && !CanCreate(type));

        void Visit(Type type)
        {
            if (!results.Add(type)) return;
            foreach (var argument in type.GenericTypeArguments) Visit(argument);
            foreach (var method in IsOwn(type) ? type.GetMethods() : []) Visit(method.ReturnType);
        }

        static bool IsOwn(Type type) => type.Assembly == typeof(MembershipClient).Assembly;

        static bool CanCreate(Type type) => type.GetConstructors().Length > 0;
    }

    [Fact]
    public async Task Interfaces_resolve_to_the_registered_client_unless_the_application_replaces_one()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var replacement = cluster.Client(1).Problems;
        await using var services =
            new ServiceCollection().AddSingleton<IProblemClient>(replacement).UseTestCluster(cluster, 1).BuildServiceProvider();

        var client = services.GetRequiredService<MembershipClient>();

        Assert.Same(client, services.GetRequiredService<IMembershipClient>());
        Assert.Same(client.Locks, services.GetRequiredService<ILockClient>());
        Assert.Same(client.Resources, services.GetRequiredService<IResourceClient>());
        Assert.Same(replacement, services.GetRequiredService<IProblemClient>());
    }

    [Fact]
    public async Task Container_does_not_dispose_a_client_that_the_application_created()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var services = new ServiceCollection().AddSingleton(cluster.Client(1)).AddMembership().BuildServiceProvider();
        var held = await services.GetRequiredService<ILockClient>().AcquireAsync(["a", "b"]);

        await services.DisposeAsync();

        Assert.True(held["a"].IsHeld && held.Locks[1].IsHeld);
    }
}
