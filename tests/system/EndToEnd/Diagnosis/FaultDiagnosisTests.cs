using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Tests that <c>mbr status</c> diagnoses each injected fault, and that its advice repairs the fault.</summary>
public sealed class FaultDiagnosisTests(ITestOutputHelper output)
{
    private const int MillisecondsPerMinute = 60_000;

    [LabFact(Timeout = 4 * MillisecondsPerMinute)]
    [Trait("Depth", "system")]
    public Task Status_reports_common_faults_and_its_advice_repairs_them() =>
        FaultScenarioRunner.RunAllAsync(ClusterTopology.ThreeNodes, ThreeNodeFaultScenarios.All, output.WriteLine);

    [Trait("Depth", "system")]
    [LabFact(Timeout = 30 * MillisecondsPerMinute)]
    public Task Status_reports_host_and_network_faults_and_its_advice_repairs_them() =>
        FaultScenarioRunner.RunAllAsync(ClusterTopology.ThreeNodes, ExtendedThreeNodeFaultScenarios.HostFaults, output.WriteLine);

    [Trait("Depth", "system")]
    [LabFact(Timeout = 30 * MillisecondsPerMinute)]
    public Task Status_reports_service_faults_and_its_advice_repairs_them() =>
        FaultScenarioRunner.RunAllAsync(ClusterTopology.ThreeNodes, ExtendedThreeNodeFaultScenarios.ServiceFaults, output.WriteLine);

    [Trait("Depth", "system")]
    [LabFact(Timeout = 30 * MillisecondsPerMinute)]
    public Task Checks_and_predictions_show_a_service_that_does_not_work_or_could_not_fail_over() =>
        FaultScenarioRunner.RunAllAsync(ClusterTopology.ThreeNodes, ReadinessScenarios.All, output.WriteLine);

    [Trait("Depth", "system")]
    [LabFact(Timeout = 30 * MillisecondsPerMinute)]
    public Task Both_sides_report_a_partition_once_and_advise_no_restart() =>
        FaultScenarioRunner.RunAllAsync(ClusterTopology.FiveNodes, PartitionScenarios.All, output.WriteLine);

    [Trait("Depth", "system")]
    [LabFact(Timeout = 4 * MillisecondsPerMinute)]
    public async Task New_cluster_waits_for_all_nodes_and_never_mentions_an_upgrade_or_the_packet_size()
    {
        using var hosts = ClusterTopology.ThreeNodes.CreateHosts(output.WriteLine);
        Task WaitForStatusAsync(string expected) => Eventually.HoldsAsync(expected, TimeSpan.FromMinutes(1), () =>
        {
            var screen = hosts.Execute("n1", "mbr status").Output;
            Assert.DoesNotMatch("(?i)upgrade|UDP packets", screen);
            return screen.Contains(expected, StringComparison.Ordinal);
        });

        await ClusterTopology.StartAsync(hosts, "n1", "n2");
        await WaitForStatusAsync("waits for all nodes, and has no quorum until then (2 of 3 present)");
        output.WriteLine(hosts.Execute("n1", "mbr status").Output);
        Assert.Contains("waiting for all nodes", hosts.Execute("n1", "mbr quorum status").Output, StringComparison.Ordinal);

        await ClusterTopology.StartAsync(hosts, "n3");
        await WaitForStatusAsync("HEALTHY");
    }

    [Trait("Depth", "system")]
    [LabFact(Timeout = 30 * MillisecondsPerMinute)]
    public Task Status_reports_configuration_and_key_faults_and_its_advice_repairs_them() =>
        FaultScenarioRunner.RunAllAsync(ClusterTopology.ThreeNodes, ExtendedThreeNodeFaultScenarios.FileFaults, output.WriteLine);

    [Trait("Depth", "system")]
    [LabFact(Timeout = 30 * MillisecondsPerMinute)]
    public Task Status_reports_faults_in_two_node_clusters_and_its_advice_repairs_them() => Task.WhenAll(
        FaultScenarioRunner.RunAllAsync(
            ClusterTopology.PairWithWitness, [.. TwoNodeFaultScenarios.All, .. ExtendedTwoNodeFaultScenarios.WithWitness],
            output.WriteLine),
        FaultScenarioRunner.RunAllAsync(
            ClusterTopology.PairWithoutWitness, ExtendedTwoNodeFaultScenarios.WithoutWitness, output.WriteLine));
}
