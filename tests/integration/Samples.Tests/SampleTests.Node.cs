using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

public sealed partial class SampleTests
{
    [NodeGrpcFact]
    public async Task Node_leader_skips_a_missing_daemon_announces_itself_and_hands_over()
    {
        await using var ada = StartNode("ada", $"unix://{cluster.Folder}/missing.sock,unix://{cluster.Socket(1)}");
        await ada.WaitForLineAsync("message: ada leads");
        await using var bob = StartNode("bob", $"unix://{cluster.Socket(2)}");
        await bob.WaitForLineAsync("message: ada leads");
        Assert.DoesNotContain("message: bob leads", bob.Lines);

        await ada.StopAsync();

        await bob.WaitForLineAsync("message: bob leads");
        await bob.StopAsync();
    }

    private static SampleProcess StartNode(string name, string endpoints) => SampleProcess.StartCommand(
        $"NODE_PATH='{NodeGrpcFactAttribute.Modules}' MBR_SOCKET='{endpoints}' exec node samples/Node/leader.mjs {name}",
        ExecutablesUnderTest.RepositoryRoot);
}
