using Membership.Configuration;
using Membership.Daemon.Alerts;
using Membership.Daemon.Alerts.Formats;
using Membership.Daemon.Alerts.Incidents;
using Membership.Links;
using Membership.V1;

namespace Membership.Daemon.Tests.Alerts;

/// <summary>One attempt to deliver a batch.</summary>
internal sealed record Attempt(int Second, int Node, string Receiver, IReadOnlyList<AlertEvent> Events, bool IsAccepted)
{
    public IReadOnlyList<AlertEvent> Open { get; init; } = [];

    public AlertMessage Message => new("web", $"n{Node}", IsQuorate: true, Events) { Open = Open };
}

/// <summary>The planners of several nodes in virtual time. As in the daemon, a report travels only if it is urgent, or at a view.</summary>
internal sealed class AlertCluster
{
    public static readonly AlertReceiver Ops =
        new("ops", new AlertTarget.Mail(["root"]), AlertKinds.Selectable, TimeSpan.FromSeconds(10), TimeSpan.FromMinutes(10));

    private readonly SortedDictionary<int, Member> _members = [];
    private int _second;

    public AlertCluster(params int[] nodes)
    {
        foreach (var node in nodes) Start(node);
        Run(seconds: 3);
    }

    public List<Attempt> Attempts { get; } = [];

    /// <summary>The accepted events, each as its sender and its text.</summary>
    public IEnumerable<string> Delivered =>
        from attempt in Attempts where attempt.IsAccepted from alert in attempt.Events select $"n{attempt.Node}: {alert.Text}";

    public List<Problem> Problems { get; } = [];

    /// <summary>By node and receiver: true to accept, false to refuse, and null to hang.</summary>
    public Func<int, string, bool?> Answer { get; set; } = static (_, _) => true;

    /// <summary>The pause that a receiver asks for when it refuses.</summary>
    public TimeSpan RetryAfter { get; set; }

    public bool IsQuorate { get; set; } = true;

    public IncidentFacts Facts { get; set; } = IncidentFacts.None;

    /// <summary>Called when a second has passed.</summary>
    public Action? SecondPassed { get; set; }

    /// <summary>The subjects of the accepted messages.</summary>
    public IEnumerable<string> Subjects => from attempt in Attempts where attempt.IsAccepted select attempt.Message.Summary;

    public Member this[int node] => _members[node];

    public void Start(int node) => _members[node] = new Member(this, node);

    public void Stop(int node) => _members.Remove(node);

    /// <summary>Stops a node cleanly, and starts it again after the given time.</summary>
    public void Restart(int node, int seconds = 1)
    {
        List<WaitingAlert> saved = [.. _members[node].Planner.ListWaiting([])];
        Stop(node);
        Run(seconds);
        Start(node);
        _members[node].Saved.AddRange(saved);
        Run(seconds: 2);
    }

    /// <summary>Cuts the power of all nodes, and starts them again with what they have stored.</summary>
    public void CyclePower()
    {
        foreach (var (node, stored) in _members.Select(static each => (each.Key, each.Value.Planner.Unended)).ToList())
            _members[node] = new Member(this, node) { Stored = stored };
    }

    /// <summary>Moves the given nodes to one side of a partition. All nodes begin on side 0.</summary>
    public void MoveToSide(int side, params int[] nodes)
    {
        foreach (var node in nodes) _members[node].Side = side;
        foreach (var member in _members.Values) member.Reported = member.Latest;
    }

    /// <summary>Lets the given nodes, or else all, observe an event.</summary>
    public void Observe(string text, params int[] nodes)
    {
        foreach (var node in nodes.Length > 0 ? nodes : [.. _members.Keys])
            _members[node].Observed.Add(new AlertEvent(AlertKinds.ResourceMoved, text, _members[node].Clock, "other", text));
    }

    public void Observe(AlertEvent alert)
    {
        foreach (var member in _members.Values) member.Observed.Add(alert with { At = member.Clock });
    }

    public void Run(int seconds)
    {
        for (var end = _second + seconds; _second < end; _second++)
        {
            foreach (var member in _members.Values) member.Tick();
            SecondPassed?.Invoke();
        }
    }

    internal sealed class Member : IAlertEffects
    {
        private readonly AlertCluster _cluster;
        private readonly int _node;
        private readonly List<(string Receiver, DeliveryResult Result)> _results = [];

        public Member(AlertCluster cluster, int node)
        {
            (_cluster, _node) = (cluster, node);
            Planner = new AlertPlanner(new AlertSender(Id, cluster._second * 1000L), this);
        }

        public AlertPlanner Planner { get; }

        public IReadOnlyList<AlertReceiver> Receivers { get; set; } = [Ops];

        public List<AlertEvent> Observed { get; } = [];

        public List<WaitingAlert> Saved { get; } = [];

        public AlertReport? Stored { get; set; }

        /// <summary>Each node's wall clock is different.</summary>
        public DateTimeOffset Clock => DateTimeOffset.UnixEpoch.AddHours(_node).AddSeconds(_cluster._second);

        public int DroppedCount { get; private set; }

        public int Side { get; set; }

        public AlertReport? Latest { get; private set; }

        public AlertReport? Reported { get; set; }

        private NodeId Id => new((ushort)_node);

        public void Tick()
        {
            var now = TimeSpan.FromSeconds(_cluster._second);
            foreach (var (receiver, result) in _results) Planner.OnDeliveryEnded(now, receiver, result);
            _results.Clear();
            Dictionary<NodeId, AlertReport> reports = [];
            foreach (var other in _cluster._members.Values.Where(other => other != this && other.Side == Side))
            {
                if (other.Reported is { } report) reports[other.Id] = report;
            }

            Planner.Tick(new AlertInputs(now, Clock, Receivers, reports)
            {
                Events = [.. Observed],
                Saved = [.. Saved],
                Stored = Stored,
                Problems = _cluster.Problems,
                Facts = _cluster.Facts,
                IsQuorate = _cluster.IsQuorate,
            });
            Observed.Clear();
            Saved.Clear();
            Stored = null;
        }

        public void Send(AlertReceiver receiver, IReadOnlyList<AlertEvent> events, IReadOnlyList<AlertEvent> open)
        {
            var answer = _cluster.Answer(_node, receiver.Name);
            _cluster.Attempts.Add(new Attempt(_cluster._second, _node, receiver.Name, events, answer == true) { Open = open });
            if (answer is { } isAccepted)
                _results.Add((receiver.Name, isAccepted ? new(Error: null) : new("refused") { RetryAfter = _cluster.RetryAfter }));
        }

        public void Dropped(AlertReceiver receiver, int count) => DroppedCount += count;

        public void Publish(AlertReport? report, bool isUrgent) => (Latest, Reported) = (report, isUrgent ? report : Reported);
    }
}
