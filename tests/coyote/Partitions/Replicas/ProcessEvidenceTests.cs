using System.Diagnostics;
using Membership.Client;
using Membership.Client.Replicas;
using Xunit;

namespace Membership.Partitions.Replicas;

/// <summary>The proof of exit, which the models of the replicas take for granted.</summary>
public sealed class ProcessEvidenceTests
{
    private readonly ReplicaProcess _own = ProcessEvidence.Capture(new Member(1, 0, 1));

    [Fact]
    public void Exit_is_proved_only_in_the_same_namespace()
    {
        using var child = Process.Start(new ProcessStartInfo("cat") { RedirectStandardInput = true })!;   // null only with a shell
        var other = _own with { Id = child.Id, StartTicks = (long)OwnProcess.ReadStat($"{child.Id}").GetValueOrDefault().StartTicks };
        Assert.False(ProcessEvidence.HasExited(other, _own));
        Assert.True(ProcessEvidence.HasExited(other with { StartTicks = other.StartTicks - 1 }, _own));

        child.StandardInput.Close();
        child.WaitForExit();

        Assert.True(ProcessEvidence.HasExited(other, _own));
        Assert.False(ProcessEvidence.HasExited(other with { Namespace = 2 }, _own));
    }

    [Fact]
    public void Another_boot_proves_an_exit_only_on_the_same_node()
    {
        var onNode = _own with { Machine = 3 };

        Assert.False(ProcessEvidence.HasExited(_own with { Boot = 2 }, _own));
        Assert.False(ProcessEvidence.HasExited(onNode with { Boot = 2, Machine = 5 }, onNode));
        Assert.False(ProcessEvidence.HasExited(onNode with { Boot = 0 }, onNode));
        Assert.True(ProcessEvidence.HasExited(onNode with { Boot = 2 }, onNode));
    }
}
