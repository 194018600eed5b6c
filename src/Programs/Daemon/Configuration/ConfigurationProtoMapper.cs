using System.Globalization;
using Membership.Configuration;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Proto = Membership.V1;

namespace Membership.Daemon.Configuration;

/// <summary>Converts the cluster's active configuration and its members' files to the API's form.</summary>
/// <param name="views">Provides the current members.</param>
internal sealed class ConfigurationProtoMapper(ConfigurationDriver driver, ViewHistory views)
{
    /// <summary>Builds the response, with one entry for each configured or present node in id order.</summary>
    /// <param name="state">The state of the nodes, votes, quorum and timing settings.</param>
    /// <param name="resources">The state of the resources section, which is agreed on separately.</param>
    public Proto.GetConfigurationResponse ToProto(ClusterConfigurationState state, FailoverState resources)
    {
        var active = CanonicalConfigurationParser.Parse(driver.Offered, state.Active.ClusterConfigurationText, out _)
            ?? driver.Current.Value;
        SortedSet<NodeId> members = [.. views.LastRegularView?.View.Members.Select(static member => member.Node) ?? []];
        var response = new Proto.GetConfigurationResponse { Digest = FormatDigest(active) };
        foreach (var node in active.Nodes.Select(static node => node.Id).Union(members).Order())
            response.Files.Add(WithResources(
                ToNodeFile(node, members.Contains(node), state.Files.FirstOrDefault(file => file.Node == node), state.Active, active),
                resources));
        response.Settled = state.WaitReason.Length == 0 && state.Upcoming.Count == 0
            && response.Files.All(static file => file.State is Proto.NodeFileState.InForce or Proto.NodeFileState.Absent);
        string[] absent = [.. from file in response.Files where file.State is Proto.NodeFileState.Absent select file.Name];
        response.State = !response.Settled ? DescribePendingChange(state, resources, response)
            : absent.Length == 0 ? "all configuration files match the active configuration"
            : $"the members' files match the active configuration; not compared, because absent: {string.Join(", ", absent)}";
        return response;
    }

    private static Proto.NodeFile WithResources(Proto.NodeFile file, FailoverState resources)
    {
        if (!resources.IsPrimary || !resources.NodesWithOtherConfiguration.Any(node => node.Value == file.Node)) return file;
        if (file.State == Proto.NodeFileState.InForce) file.State = Proto.NodeFileState.Differs;
        file.Differences.Add(new Proto.ConfigurationDifference
        {
            What = "resources",
            Running = resources.ConfigurationDigest == 0 ? "none, because the files differ" : "the active section",
            File = "a different section",
        });
        return file;
    }

    private string DescribePendingChange(ClusterConfigurationState state, FailoverState resources, Proto.GetConfigurationResponse response)
    {
        if (state.WaitReason.Length > 0) return state.WaitExplanation.Format(driver.Current.NameOf);
        if (state.Upcoming.Count > 0) return "the configuration change is in progress";
        if (response.Files.FirstOrDefault(static file => file.State == Proto.NodeFileState.Old) is { } silent)
            return $"{silent.Name} has not reported its configuration file";
        var names = string.Join(", ", resources.NodesWithOtherConfiguration.Select(node => driver.Current.NameOf(node) ?? $"node {node}"));
        var advice = ApplyAdvice.ForDifferingFiles(driver.Inspect().HowToApply);
        return resources.ConfigurationDigest == 0
            ? $"no resources are active, because the resources sections of {names} differ; {advice}"
            : $"the resources section of {names} differs from the active one; {advice}";
    }

    private Proto.NodeFile ToNodeFile(
        NodeId node, bool isMember, MemberConfigurationFile? file, VoterSet active, ClusterConfiguration activeConfiguration)
    {
        var result = new Proto.NodeFile { Node = node.Value, Name = driver.Current.GetDisplayName(node) };
        result.State = !isMember ? Proto.NodeFileState.Absent
            : file is null ? Proto.NodeFileState.Old
            : file.Problem.Length > 0 ? Proto.NodeFileState.Unreadable
            : file.File == active ? Proto.NodeFileState.InForce
            : Proto.NodeFileState.Differs;
        if (file is null) return result;
        result.Problem = ConfidentialText.Mark(file.Problem);
        if (CanonicalConfigurationParser.Parse(driver.Offered, file.File.ClusterConfigurationText, out _)
            is not { } memberConfiguration)
            return result;
        result.Digest = FormatDigest(memberConfiguration);
        result.Differences.Add(
            ConfigurationDifferences.Compare(activeConfiguration, memberConfiguration).Select(ConfigurationDifferences.Mark));
        return result;
    }

    private static string FormatDigest(ClusterConfiguration configuration) =>
        configuration.Digest.ToString("x16", CultureInfo.InvariantCulture);
}
