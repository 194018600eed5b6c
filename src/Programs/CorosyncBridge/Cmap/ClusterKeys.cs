using Membership.Corosync.Cluster;
using Membership.V1;

namespace Membership.Corosync.Cmap;

/// <summary>Maintains the cmap keys that corosync would have for the equivalent corosync.conf.</summary>
internal sealed class ClusterKeys(CmapStore store)
{
    private Dictionary<string, CmapValue> _keys = [];

    /// <param name="fileVersion">The <c>config_version</c> of corosync.conf.</param>
    public void Update(GetSettingsResponse settings, ReportedView view, ulong fileVersion)
    {
        var oldKeys = _keys.Keys;
        _keys = new Dictionary<string, CmapValue>
        {
            ["totem.version"] = CmapValue.Of(2),
            ["totem.config_version"] = CmapValue.Of(fileVersion),
            ["totem.cluster_name"] = CmapValue.Of(settings.Cluster),
            ["totem.transport"] = CmapValue.Of("knet"),   // corosync's tools show the state of each link only for this transport
            ["runtime.config.totem.token"] = CmapValue.Of((uint)settings.TokenMs),
            ["runtime.config.totem.consensus"] = CmapValue.Of((uint)settings.ConsensusMs),
            ["runtime.votequorum.this_node_id"] = CmapValue.Of(settings.Node),
        };
        AddQuorum(settings.Quorum);
        if (settings.Quorum.WaitForAll || view.IsWaitingForAll)
            _keys["runtime.votequorum.wait_for_all_status"] = CmapValue.Of(view.IsWaitingForAll);
        foreach (var (position, node) in settings.Nodes.OrderBy(static node => node.Position).Index())
        {
            AddNode($"nodelist.node.{position}", node);
            if (node.Node == settings.Node) _keys["nodelist.local_node_pos"] = CmapValue.Of((uint)position);
            if (view.Known.Contains(node.Node)) AddMember(node, view);
        }

        store.Replace(oldKeys, _keys);
    }

    private void AddQuorum(ConfiguredQuorum quorum)
    {
        _keys["quorum.provider"] = CmapValue.Of("corosync_votequorum");
        _keys["runtime.votequorum.two_node"] = CmapValue.Of(quorum.TwoNode);
        if (quorum.TwoNode) _keys["quorum.two_node"] = CmapValue.Of(true);
        if (quorum.WaitForAll != quorum.TwoNode) _keys["quorum.wait_for_all"] = CmapValue.Of(quorum.WaitForAll);   // two_node implies it
        if (quorum.LastManStanding) _keys["quorum.last_man_standing"] = CmapValue.Of(true);
        if (quorum.TieBreaker) _keys["quorum.auto_tie_breaker"] = CmapValue.Of(true);
        if (quorum.AllowDownscale) _keys["quorum.allow_downscale"] = CmapValue.Of(true);
        if (!quorum.Witness) return;
        _keys["quorum.device.model"] = CmapValue.Of("net");
        _keys["quorum.device.sync_timeout"] = CmapValue.Of((uint)quorum.WitnessTimeoutMs);
    }

    private void AddNode(string prefix, ConfiguredNode node)
    {
        _keys[$"{prefix}.nodeid"] = CmapValue.Of(node.Node);
        _keys[$"{prefix}.name"] = CmapValue.Of(node.Name);
        _keys[$"{prefix}.quorum_votes"] = CmapValue.Of((uint)node.Votes);
        foreach (var (link, address) in node.Addresses.Index()) _keys[$"{prefix}.ring{link}_addr"] = CmapValue.Of(address);
    }

    private void AddMember(ConfiguredNode node, ReportedView view)
    {
        _keys[$"runtime.members.{node.Node}.status"] = CmapValue.Of(view.Ring.Members.Contains(node.Node) ? "joined" : "left");
        _keys[$"runtime.members.{node.Node}.ip"] =
            CmapValue.Of(string.Concat(node.Addresses.Select(static (address, link) => $"r({link}) ip({address}) ")));
    }
}
