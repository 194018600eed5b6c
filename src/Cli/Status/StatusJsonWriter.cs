using System.Text.Json;
using Membership.Cli.Problems;
using Membership.Cli.Resources;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary>Writes the cluster status as JSON. Scripts depend on the field names, so fields may be added but never changed.</summary>
/// <param name="socket">The address of the queried daemon, for error messages.</param>
internal sealed class StatusJsonWriter(string socket)
{
    /// <summary>Writes the nodes as an array named <c>nodes</c>.</summary>
    public void WriteNodes(Utf8JsonWriter json, IEnumerable<NodeStatus> nodes) => json.WriteObjects("nodes", nodes, node =>
    {
        json.WriteNumber("id", node.Node);
        json.WriteString("name", node.Name);
        json.WriteString("state", KebabCaseEnumNames.Format(node.State, socket));
        json.WriteString("absence", node.Absence);
        json.WriteNumber("votes", node.Votes);
        json.WriteString("version", node.Version);
        json.WriteNumber("since_ms", node.SinceMs);
        json.WriteNumber("groups", node.Groups);
        json.WriteArray("hears", node.Hears, json.WriteNumberValue);
        json.WriteObjects("links", node.Links, link => WriteLinkFields(json, link));
    });

    /// <summary>Writes the fields of one link into the current JSON object.</summary>
    public void WriteLinkFields(Utf8JsonWriter json, LinkStatus link)
    {
        json.WriteString("name", link.Name);
        json.WriteString("state", KebabCaseEnumNames.Format(link.State, socket));
        json.WriteNumber("rtt_us", link.RttUs);
        json.WriteNumber("loss", link.Loss);
        json.WriteBoolean("hears", link.Hears);
        json.WriteBoolean("heard_by_peer", link.HeardByPeer);
        json.WriteNumber("datagram_bytes", link.DatagramBytes);
        if (link.LastHeardMs < 0)
            json.WriteNull("last_heard_ms");
        else
            json.WriteNumber("last_heard_ms", link.LastHeardMs);
    }

    /// <summary>Writes the complete status into the current JSON object.</summary>
    public void Write(Utf8JsonWriter json, GetStatusResponse status, ResourceTable resources)
    {
        json.WriteString("cluster", status.Cluster);
        json.WriteString("state", KebabCaseEnumNames.Format(status.State, socket));
        json.WriteStartObject("node");
        json.WriteNumber("id", status.Node);
        json.WriteString("name", status.NodeName);
        json.WriteString("boot", status.Boot);
        json.WriteString("version", status.Version);
        json.WriteNumber("uptime_ms", status.UptimeMs);
        json.WriteEndObject();
        json.WriteObject("view", status.View, view => // Null before the daemon's first view.
        {
            json.WriteNumber("number", view.Number);
            json.WriteString("ring_id", view.Id);
            json.WriteArray("members", view.Members, member => json.WriteNumberValue(member.Node));
            json.WriteNumber("since_ms", status.ViewSinceMs);
            json.WriteNumber("revision", view.Revision);
        });
        json.WriteStartObject("quorum");
        json.WriteBoolean("quorate", status.Quorate);
        json.WriteNumber("votes", status.Votes);
        json.WriteNumber("needed", status.VotesNeeded);
        json.WriteNumber("expected", status.VotesExpected);
        json.WriteString("reason", status.QuorumReason);
        json.WriteEndObject();
        WriteNodes(json, status.Nodes);
        var text = new ResourceFormatter(resources);
        json.WriteObjects("resources", resources.Resources, resource => text.WriteSummaryFields(json, resource));
        text.WriteNodeWarnings(json);
        json.WriteObjects("problems", ProblemList.FromStatus(status).All, problem => ProblemFormatter.WriteFields(json, problem));
        json.WriteString("next_failure", status.NextFailure);
        json.WriteString("ring_state", status.RingState);
        json.WriteString("configuration_waits", status.ConfigurationWaits);
        json.WriteString("witness_trouble", status.WitnessTrouble);
        json.WriteString("upgrade_waits", status.UpgradeWaits);
        json.WriteString("profile", status.Profile);
        json.WriteBoolean("fault_injection", status.FaultInjection);
        json.WriteNumber("t_ns", status.TNs);
        WriteCounts(json, "counters", status.Counters);
        WriteCounts(json, "dropped", status.Dropped);
    }

    private static void WriteCounts(Utf8JsonWriter json, string name, IEnumerable<KeyValuePair<string, long>> counts)
    {
        json.WriteStartObject(name);
        foreach (var (key, value) in counts.OrderBy(static count => count.Key, StringComparer.Ordinal))
            json.WriteNumber(key, value);
        json.WriteEndObject();
    }
}
