using Membership.Links;
using Membership.Node;
using Membership.Quorum;

namespace Membership.Virtual;

/// <summary>The configuration file of a simulated machine, and the daemon's part in following what is in force for the cluster.</summary>
public sealed partial class Host
{
    private const long FollowsAfter = 2_000_000;

    private TimeSpan _linkDown;
    private bool _isToFollow;

    /// <summary>What the next start reads.</summary>
    public QuorumOptions File { get; private set; }

    /// <summary>Number of the newest rules that the next start knows: that of the version that is installed.</summary>
    public uint KnowsRules { get; set; } = QuorumOptions.NewestRules;

    /// <summary>The nodes that the process knows; its sets are over these.</summary>
    internal NodeTable Table
    {
        get;
        set
        {
            field = value.HasSameNodes(_world.Nodes) ? _world.Nodes : value;
            _linkDown = QuorumOnDisk?.Voting.VoterSet?.Options.LinkDown ?? File?.LinkDown ?? _world.LinkDown;
        }
    }

    /// <summary>An administrator puts another file in place. A machine that it does not name keeps its own for its next start.</summary>
    public void CopyFile(QuorumOptions file)
    {
        if (file.Voters.Any(voter => voter.Node == Id)) File = file;
    }

    /// <summary>The daemon is told to read a file.</summary>
    public void ReadFile(QuorumOptions file)
    {
        CopyFile(file);
        if (Awake() is not { } node) return;
        _world.Trace(this, $"reads a file with {string.Join(' ', file.Voters)}, lease {file.Lease.TotalMilliseconds} ms");
        node.OnFileRead(Local, new VoterSet(file, ""), "", null, this);
        AfterInput();
    }

    void INodeObserver.ConfigurationChanged(ClusterConfigurationState state)
    {
        if (_world.TraceSink is not null) _world.Trace(this, $"configuration: {string.Join(' ', state.Active.Options.Voters)}, reaches {string.Join(',', state.Nodes)} {state.WaitReason}");
        FollowSoon();
    }

    private NodeSet InWorld(NodeSet set) => ReferenceEquals(Table, _world.Nodes) ? set : _world.Nodes.Translate(set, Table);

    private void FollowSoon()
    {
        if (_isToFollow || Node is not { } node || IsFollowing(node)) return;
        _isToFollow = true;
        var generation = Generation;
        _world.At(_world.Now + FollowsAfter, () => Follow(generation));
    }

    private bool IsFollowing(MembershipNode node) =>
        node.Configuration.Active.Options.LinkDown == _linkDown && node.RequiredNodes.SequenceEqual(Table.Nodes(Table.All));

    private void Follow(int generation)
    {
        if (generation != Generation) return;
        _isToFollow = false;
        if (Node is null) return;
        if (_world.Now < BusyUntil)
        {
            FollowSoon();
            return;
        }

        if (IsFollowing(Node)) return;
        var (rules, wanted) = (Node.Configuration.Active.Options, Node.RequiredNodes);
        NoteAwake();
        var table = new NodeTable(wanted);
        var (links, totem) = (_world.LinkOptions(Id, table, rules.LinkDown, Keys), _world.TotemOptions(Id, table, rules));
        _world.Trace(this, $"goes on with {string.Join(',', wanted)}, link_down {rules.LinkDown.TotalMilliseconds} ms");
        Table = table;
        _linkDown = rules.LinkDown;
        Node.Reconfigure(Local, links, totem, this);
        AfterInput();
    }
}
