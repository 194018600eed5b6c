using Xunit;
using Xunit.Abstractions;

namespace Membership.Packages.Tests.Debian;

/// <summary>Compares what Pacemaker does on corosync and on the bridge, when an operator does the same to both.</summary>
[Trait("Depth", "system")]
public sealed class StandInTests(ITestOutputHelper output)
{
    [DebootstrapFact]
    public async Task Pacemaker_behaves_on_the_bridge_as_on_corosync()
    {
        using var system = new DebianSystem(output.WriteLine);
        system.Build(DebianSystem.Debian13, PacemakerChangeover.Install);
        List<string> onCorosync = [], onBridge = [];

        await Task.WhenAll(RunAsync(usesBridge: false, onCorosync), RunAsync(usesBridge: true, onBridge));

        output.WriteLine(string.Join('\n', onCorosync.Zip(onBridge, static (real, ours) => $"corosync: {real}\nbridge:   {ours}")));
        Assert.Equal(onCorosync, onBridge);

        Task RunAsync(bool usesBridge, List<string> record) =>
            system.OnFreshHostsAsync(OperatorScript.Names, hosts => Task.Run(new OperatorScript(hosts, usesBridge, record).RunAsync));
    }
}
