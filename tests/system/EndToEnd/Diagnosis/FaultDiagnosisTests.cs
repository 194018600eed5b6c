using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Tests that <c>mbr status</c> diagnoses each injected fault, and that its advice repairs the fault.</summary>
public sealed class FaultDiagnosisTests(ITestOutputHelper output)
{
    private const string RequiredTools = "perl nsenter unshare systemctl";
    private const int MillisecondsPerMinute = 60_000;

    [RootFact(RequiredTools, Timeout = 4 * MillisecondsPerMinute)]
    public Task Status_reports_common_faults_and_its_advice_repairs_them() =>
        FaultScenarioRunner.RunAllAsync(ClusterTopology.ThreeNodes, ThreeNodeFaultScenarios.All, output.WriteLine);

    [Trait("Depth", "system")]
    [RootFact($"{RequiredTools} gcc", Timeout = 30 * MillisecondsPerMinute)]
    public Task Status_reports_host_and_network_faults_and_its_advice_repairs_them() =>
        FaultScenarioRunner.RunAllAsync(ClusterTopology.ThreeNodes, ExtendedThreeNodeFaultScenarios.HostFaults, output.WriteLine);

    [Trait("Depth", "system")]
    [RootFact(RequiredTools, Timeout = 30 * MillisecondsPerMinute)]
    public Task Status_reports_service_faults_and_its_advice_repairs_them() =>
        FaultScenarioRunner.RunAllAsync(ClusterTopology.ThreeNodes, ExtendedThreeNodeFaultScenarios.ServiceFaults, output.WriteLine);

    [Trait("Depth", "system")]
    [RootFact(RequiredTools, Timeout = 30 * MillisecondsPerMinute)]
    public Task Status_reports_configuration_and_key_faults_and_its_advice_repairs_them() =>
        FaultScenarioRunner.RunAllAsync(ClusterTopology.ThreeNodes, ExtendedThreeNodeFaultScenarios.FileFaults, output.WriteLine);

    [Trait("Depth", "system")]
    [RootFact(RequiredTools, Timeout = 30 * MillisecondsPerMinute)]
    public Task Status_reports_faults_in_two_node_clusters_and_its_advice_repairs_them() => Task.WhenAll(
        FaultScenarioRunner.RunAllAsync(
            ClusterTopology.PairWithWitness, [.. TwoNodeFaultScenarios.All, .. ExtendedTwoNodeFaultScenarios.WithWitness],
            output.WriteLine),
        FaultScenarioRunner.RunAllAsync(
            ClusterTopology.PairWithoutWitness, ExtendedTwoNodeFaultScenarios.WithoutWitness, output.WriteLine));
}
