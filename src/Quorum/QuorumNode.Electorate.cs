using System.Globalization;
using System.Text;
using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <content>
/// <para>The voter set is replicated cluster state. It is bootstrapped from the configuration files in the first primary view. From then on it is part of the voting configuration:
/// persisted, numbered and changed by joint consensus. A node uses the committed voter set even if its own file differs.</para>
/// <para>Each member sends its file to the others in its report and after each reload. A change starts automatically when all members of a primary view have the same new file
/// and would be quorate under it. Until then nothing is pending.</para>
/// </content>
public sealed partial class QuorumNode
{
    private readonly SortedDictionary<NodeId, MemberFile> _files = [];
    private Electorate _file;
    private string _problem = "";
    private ulong _request;   // the latest reload request from an operator, completed or not
    private ulong _answered;
    private MemberFile? _toldFile;   // last sent in this view, possibly not delivered yet; null if nothing was sent
    private QuorumRecord? _beforeFounding;   // the record without the provisional voter set from the files; null once a voter set is committed
    private Instant _earlierEnds = Instant.Never;

    /// <summary>The active configuration and the files that the members have reported.</summary>
    public ClusterConfigurationState Configuration { get; private set; }

    /// <summary>True if some peer runs a version that predates replicated voter sets.</summary>
    public bool HasOlderPeers { get; set; }

    private Electorate InForce => Record.Terms.Electorate!;   // RestoreRecord and AdoptMergedRecord set the voter set

    private QuorumOptions Rules => InForce.Rules;

    /// <summary>The nodes listed in any member's file. The files arrive in the total order, so all members compute the same list.</summary>
    private NodeId[] InFiles => [.. _files.Values.SelectMany(static member => NamedIn(member.File)).Distinct()];

    private static IEnumerable<NodeId> NamedIn(Electorate file) => file.Rules.Voters.Select(static voter => voter.Node);

    private IEnumerable<QuorumOptions> KnownRules => Record.Pending.Prepend(Record.Terms).Select(terms => terms.Electorate!.Rules);   // RestoreRecord and AdoptMergedRecord set the voter set

    /// <summary>This node's quorum record. The setter caches the lease durations, because they are read on every token rotation.</summary>
    private QuorumRecord Record
    {
        get;
        set
        {
            field = value;
            ShortestLeases = KnownRules.Select(LeaseTimes.Of).Aggregate(static (left, right) => left.Shorter(right));
            LongestLeases = KnownRules.Select(LeaseTimes.Of).Aggregate(value.Earlier, static (left, right) => left.Longer(right));
        }
    }

    /// <summary>The lease durations that a holder may rely on: the shortest among the committed and pending configurations. They can change without a change of quorum state, so callers read them on every token rotation.</summary>
    public LeaseTimes ShortestLeases { get; private set; }

    private LeaseTimes LongestLeases { get; set; }

    /// <summary>Asks every member of the view, including this node, to reload its file through <see cref="IQuorumEffects.ReadFile"/>. The request is lost if the view ends before it is delivered.</summary>
    /// <param name="request">A random id chosen by the caller. It appears in <see cref="MemberFile.Request"/> for each member that has reloaded.</param>
    /// <param name="effects">Receives the resulting effects.</param>
    public void AskToRead(ulong request, IQuorumEffects effects)
    {
        if (_view is null)
        {
            effects.ReadFile();
            return;
        }

        var writer = Begin(QuorumMessageKind.ReadFiles);
        writer.UInt64(request);
        effects.Submit(writer.ToArray());
    }

    private bool OnReadFiles(RingId ring, ref StateReader reader, IQuorumEffects effects)
    {
        var request = reader.UInt64();
        if (!reader.IsComplete) return false;
        if (!IsLive(ring)) return true;
        _request = request;
        effects.ReadFile();
        return true;
    }

    /// <summary>Handles a reload of this node's configuration file.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="file">The file's voter set, or null if the file has errors. In that case the previous content stays in use.</param>
    /// <param name="problem">The first error in the file; empty if there is none.</param>
    /// <param name="effects">Receives the resulting effects.</param>
    public void OnFileRead(Instant now, Electorate? file, string problem, IQuorumEffects effects)
    {
        (_file, _problem, _answered) = (file ?? _file, problem, _request);
        if (_view is null && _beforeFounding is { } known) Record = QuorumReport.Found(known, [_file]);
        if (_view is not null && !_isSynchronizing) SendFile(effects);
        TellConfiguration(effects);
    }

    /// <summary>Sends this node's file to the members, unless they already have this content or it was already sent in this view.</summary>
    private void SendFile(IQuorumEffects effects)
    {
        var now = new MemberFile(_self, _file, _problem, _answered);
        if (now == (_toldFile ?? _files.GetValueOrDefault(_self))) return;
        _toldFile = now;
        var writer = Begin(QuorumMessageKind.File);
        writer.Text(_problem);
        writer.Blob(_file.Bytes);
        writer.UInt64(_answered);
        effects.Submit(writer.ToArray());
    }

    private bool OnFile(Instant now, NodeId sender, RingId ring, ref StateReader reader, IQuorumEffects effects)
    {
        var problem = reader.Text();
        var file = Electorate.Read(reader.Blob());
        var request = reader.UInt64();
        if (!reader.IsComplete || file is null) return false;

        if (!IsLive(ring) || _isSynchronizing || _isInTransition) return true;   // the sender resends it after the state exchange
        _files[sender] = new MemberFile(sender, file, problem, request);
        if (_beforeFounding is { } known) Record = QuorumReport.Found(known, _files.Values.Select(member => member.File));
        Decide(now, effects);
        StartWork(now, effects);
        return true;
    }

    /// <summary>Restores the record persisted by an earlier run. Older versions did not persist the voter set and used the file, so the file supplies it this one time.</summary>
    private QuorumRecord TakeUp(QuorumRecord record)
    {
        if (record.Epoch == 0 && record.Terms.Electorate is null) _beforeFounding = record;
        return QuorumReport.Found(record, [_file]);
    }

    /// <summary>Returns true if the record has no committed voter set and the file omits a member of the last primary view. Such a file describes a different cluster from the one in the record.</summary>
    private static bool Contradicts(Electorate file, QuorumRecord record) =>
        record.Terms.Electorate is null && record.Members.Any(member => file.Rules.Voters.All(voter => voter.Node != member));

    /// <summary>Returns the configuration that all members' files request. Returns null if the files differ, if it is already active, or if this view would not be quorate under it.</summary>
    private QuorumTerms? TermsOfFile()
    {
        if (FileOfAll() is not { } file || file == InForce) return null;
        var next = TermsOf(file);
        return Verdict(Record with { Terms = next }).IsQuorate ? next : null;
    }

    private Electorate? FileOfAll()
    {
        if (_files.Count == 0 || _view!.Members.Any(member => !_files.ContainsKey(member.Node))) return null;   // only called within a view
        var first = _files.Values.First().File;
        return _files.Values.All(member => member.File == first && member.Problem.Length == 0) ? first : null;
    }

    private QuorumTerms TermsOf(Electorate file) => Remembering(Record.Terms.GoingBy(file, Rules, [.. _present.Select(static node => node.Node)]) with { Counter = NextCounter });

    private void TellConfiguration(IQuorumEffects effects)
    {
        var waits = _view is null || _isSynchronizing || _isInTransition ? Configuration.Waits : Waits();
        var coming = Record.Pending.Select(terms => terms.Electorate!).Where(electorate => electorate != InForce).ToList();   // RestoreRecord and AdoptMergedRecord set the voter set
        if (_view is not null && _isPrimary && FileOfAll() is { } file && file != InForce && !coming.Contains(file)) coming.Add(file);
        var state = new ClusterConfigurationState(InForce, coming, [.. _files.Values], waits) { Nodes = NodesToReach(coming) };
        if (state.IsSame(Configuration)) return;
        Configuration = state;
        effects.ConfigurationChanged(state);
    }

    private NodeId[] NodesToReach(IEnumerable<Electorate> coming) =>
        [.. (State is { IsQuorate: true } ? coming : coming.Append(_file)).Append(InForce).SelectMany(electorate => electorate.Rules.Voters).Select(voter => voter.Node).Distinct().Order()];

    private string Waits()
    {
        if (_beforeFounding is not null) return "no configuration is active yet, because this partition has never had quorum" + Strays();
        if (!_isPrimary && _present.Find(static node => node.IsFresh) is { IsFresh: true } fresh && Strays() is { Length: > 0 } strays)
            return $"node {fresh.Node} has no saved cluster state, so its votes count only when every node listed in any configuration file is present{strays}";
        if (_files.Values.All(member => member.File == InForce && member.Problem.Length == 0) && _files.Count == _view!.Members.Count) return "";   // only called within a view
        if (_files.Values.FirstOrDefault(member => member.Problem.Length > 0) is { } broken) return $"the configuration file of node {broken.Node} has errors: {broken.Problem}";
        var silent = _view!.Members.Where(member => !_files.ContainsKey(member.Node)).Select(member => member.Node).ToList();
        if (silent.Count > 0) return _files.Values.All(member => member.File == InForce) ? "" : $"{QuorumSentence.Nodes(silent)} {(silent.Count == 1 ? "runs" : "run")} an older version that does not support configuration changes";
        if (FileOfAll() is not { } file) return $"the configuration files differ: {string.Join("; ", _files.Values.GroupBy(member => member.File).Select(Group))}";
        if (Record.Pending.Count > 0) return "the configuration change is in progress";
        if (!_isPrimary) return "all nodes in this partition have the same new configuration file; it will be applied when the partition has quorum";
        return $"all members have the same new configuration file, but they would not have quorum under it: {Verdict(Record with { Terms = TermsOf(file) }).Reason}";
    }

    /// <summary>Describes the files that block startup because they list an absent node that another member's file does not list.</summary>
    private string Strays()
    {
        var text = new StringBuilder();
        foreach (var member in _files.Values)
        {
            NodeId[] strangers = [.. NamedIn(member.File).Where(node => !Contains(_view!, node) && _files.Values.Any(other => !NamedIn(other.File).Contains(node)))];   // only called within a view
            if (strangers.Length > 0) text.Append(CultureInfo.InvariantCulture, $"; the file of node {member.Node} lists {QuorumSentence.Nodes(strangers)}, which {(strangers.Length == 1 ? "is" : "are")} missing");
        }

        return text.ToString();
    }

    private string Group(IGrouping<Electorate?, MemberFile> members) =>
        $"{QuorumSentence.Nodes([.. members.Select(member => member.Node)])} {(members.Key == InForce ? "with the active configuration" : "with a different configuration")}";

    /// <summary>Returns the earlier lease durations if they are longer than those of <paramref name="next"/>, because a node outside the view may still hold such a lease. Otherwise returns zero.</summary>
    private LeaseTimes EarlierLeases(QuorumTerms next)
    {
        var times = LeaseTimes.Of(next.Electorate!.Rules);   // an agreed configuration has a voter set
        return LongestLeases.Longer(times) == times ? default : LongestLeases;
    }

    /// <summary>Starts the timer after which all leases of the earlier, longer duration have expired, allowing for clock drift. Until then this node waits by the longer duration. The quorum lease is the longest lease, because link_down is shorter than the token timeout.</summary>
    private void NoteEarlierLeases(Instant now) =>
        _earlierEnds = Record.Earlier == default ? Instant.Never : now + Outlast(Record.Earlier.Lease);

    private void ForgetEarlierLeases(IQuorumEffects effects)
    {
        _earlierEnds = Instant.Never;
        if (_isFresh) Record = Record with { Earlier = default };
        else Persist(Record with { Earlier = default }, effects);
    }
}
