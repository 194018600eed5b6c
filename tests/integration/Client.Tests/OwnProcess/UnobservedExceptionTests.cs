using Membership.Namespaces;
using Xunit;

namespace Membership.Client.Tests.OwnProcess;

/// <summary>
/// Tests that tasks that the SDK stops waiting for do not raise <see cref="TaskScheduler.UnobservedTaskException"/> in the application.
/// </summary>
[Trait("Depth", "daemons")]
public sealed class UnobservedExceptionTests
{
    [Fact]
    public async Task Operations_that_time_out_leave_no_unobserved_exception()
    {
        await using var cluster = new LoopbackCluster(1, timing: "wan");
        await cluster.StartAllAsync();
        cluster.Daemon(1).Pause();

        using var program = new ScenarioProcess("abandon", cluster.GetSocketPath(1));

        Assert.Equal("unobserved: []", await program.ReadNextStepAsync());
    }
}
