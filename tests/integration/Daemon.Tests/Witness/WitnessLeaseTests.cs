using Membership.Daemon.Witness;
using Membership.Daemon.Witness.Client;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.V1;
using Membership.Witness;
using static Membership.Daemon.Tests.Witness.WitnessTestReports;
using View = Membership.Totem.View;
using WireAnswer = Membership.V1.WitnessAnswer;

namespace Membership.Daemon.Tests.Witness;

/// <summary>Tests when a node may treat the witness's votes as granted, and for how long.</summary>
public class WitnessLeaseTests
{
    private const double LeaseSeconds = 6;

    private static readonly WitnessSessionHello Hello = new(
        new NodeId(1), 11, "same", WitnessAlgorithm.FiftyFiftySplit, 1, WitnessTieBreaker.Lowest, TimeSpan.FromSeconds(LeaseSeconds),
        SettleTime)
    { LinkDownTimeout = LinkDownTime };

    private readonly WitnessLease _lease = new(Hello, new Dictionary<ushort, ulong> { [1] = 1, [2] = 1 });

    [Fact]
    public void Grant_is_valid_for_one_lease_from_the_time_the_report_was_sent()
    {
        StartSession(at: 10);

        _lease.OnResponse(InstantAtSeconds(12), CreateResponse(1, 4, WitnessVerdict.Granted));

        Assert.True(_lease.CurrentResponse?.IsGranted);
        Assert.False(_lease.DropGrantIfExpired(InstantAtSeconds(15.9)));
        Assert.True(_lease.DropGrantIfExpired(InstantAtSeconds(16)));
        Assert.Null(_lease.CurrentResponse);
    }

    [Fact]
    public void Answer_of_an_older_witness_ends_the_session_and_counts_for_nothing()
    {
        _lease.RequestPromise(InstantAtSeconds(9));
        StartSession(at: 10);
        var response = CreateResponse(1, 4, WitnessVerdict.Granted);
        (response.Version, response.Remembers, response.Terms, response.PromiseTerms) = ("", true, 7, 7);

        Assert.Equal(WitnessLease.OlderWitnessReason, _lease.OnResponse(InstantAtSeconds(10.1), response));

        Assert.Null(_lease.CurrentResponse);
        Assert.Null(_lease.LatestPromise);
        Assert.Equal((false, 0UL, 0UL), (_lease.IsConnected, _lease.HighestGrantEpoch, _lease.VotingConfigurationNumber));
    }

    [Fact]
    public void Response_that_arrives_after_the_lease_period_grants_nothing()
    {
        StartSession(at: 10);

        Assert.Null(_lease.OnResponse(InstantAtSeconds(16), CreateResponse(1, 4, WitnessVerdict.Granted)));

        Assert.Null(_lease.CurrentResponse);
    }

    [Fact]
    public void Renewal_is_due_after_a_third_of_the_lease_and_extends_the_lease()
    {
        StartSession(at: 10);
        _lease.OnResponse(InstantAtSeconds(10.1), CreateResponse(1, 4, WitnessVerdict.Granted));

        Assert.Null(_lease.TakeDueReport(InstantAtSeconds(11.9)));
        Assert.Equal(2UL, _lease.TakeDueReport(InstantAtSeconds(12))?.Number);
        _lease.OnResponse(InstantAtSeconds(12.1), CreateResponse(2, 4, WitnessVerdict.Granted));

        Assert.False(_lease.DropGrantIfExpired(InstantAtSeconds(17.9)));
        Assert.True(_lease.DropGrantIfExpired(InstantAtSeconds(18)));
    }

    [Fact]
    public void Grant_stays_valid_until_the_lease_expires_when_the_session_is_lost()
    {
        StartSession(at: 10);
        _lease.OnResponse(InstantAtSeconds(10.1), CreateResponse(1, 4, WitnessVerdict.Granted));

        _lease.EndSession();

        Assert.True(_lease.CurrentResponse?.IsGranted);
        Assert.True(_lease.DropGrantIfExpired(InstantAtSeconds(16)));
    }

    [Fact]
    public void Refused_response_ends_the_grant_immediately_but_a_wait_response_does_not()
    {
        StartSession(at: 10);
        _lease.OnResponse(InstantAtSeconds(10.1), CreateResponse(1, 4, WitnessVerdict.Granted));

        _lease.OnResponse(InstantAtSeconds(10.2), CreateResponse(1, 4, WitnessVerdict.Wait));
        Assert.True(_lease.CurrentResponse?.IsGranted);

        _lease.OnResponse(InstantAtSeconds(10.3), CreateResponse(1, 4, WitnessVerdict.Refused));
        Assert.False(_lease.CurrentResponse?.IsGranted);
    }

    [Fact]
    public void New_view_ends_the_old_grant_and_triggers_an_immediate_report()
    {
        StartSession(at: 10);
        _lease.OnResponse(InstantAtSeconds(10.1), CreateResponse(1, 4, WitnessVerdict.Granted));

        Assert.True(_lease.RecordObservation(CreateObservation(8, 11)));

        Assert.Null(_lease.CurrentResponse);
        Assert.Equal(8UL, _lease.TakeDueReport(InstantAtSeconds(10.2))?.Ring.Sequence);
        _lease.OnResponse(InstantAtSeconds(10.3), CreateResponse(1, 4, WitnessVerdict.Granted));
        Assert.Null(_lease.CurrentResponse);
    }

    [Fact]
    public void Response_to_an_unsent_report_or_with_an_unknown_verdict_ends_the_session()
    {
        StartSession(at: 10);

        Assert.NotNull(_lease.OnResponse(InstantAtSeconds(11), CreateResponse(2, 4, WitnessVerdict.Granted)));
        Assert.NotNull(_lease.OnResponse(InstantAtSeconds(11), CreateResponse(1, 8, WitnessVerdict.Granted)));
        Assert.NotNull(_lease.OnResponse(InstantAtSeconds(11), CreateResponse(1, 4, (WitnessVerdict)9)));
        Assert.Null(_lease.CurrentResponse);
    }

    [Fact]
    public void Granted_lease_is_capped_at_the_requested_duration()
    {
        StartSession(at: 10);
        var response = CreateResponse(1, 4, WitnessVerdict.Granted);
        response.LeaseMs = uint.MaxValue;

        _lease.OnResponse(InstantAtSeconds(10.1), response);

        Assert.True(_lease.DropGrantIfExpired(InstantAtSeconds(16)));
    }

    [Fact]
    public void Report_lists_the_view_members_and_the_total_votes()
    {
        StartSession(at: 10);
        var report = _lease.TakeDueReport(InstantAtSeconds(20));

        Assert.NotNull(report);
        Assert.Equal((2UL, 2), (report.TotalVotes, report.Members.Count));
        Assert.NotNull(WitnessCodec.FromProto(report, Hello, out _));
    }

    [Fact]
    public void Newly_persisted_voting_number_is_reported_immediately()
    {
        StartSession(at: 10);
        Assert.Null(_lease.TakeDueReport(InstantAtSeconds(10.1)));

        Assert.False(_lease.RecordObservation(CreateObservation(4, 11, 21) with { VotingConfigurationNumber = 5 }));

        Assert.Equal(5UL, _lease.TakeDueReport(InstantAtSeconds(10.2))?.Terms);
    }

    [Fact]
    public void Voting_number_of_the_witness_is_taken_even_from_a_refusal_and_reset_by_a_new_session()
    {
        StartSession(at: 10);
        var response = CreateResponse(1, 4, WitnessVerdict.Refused);
        response.Terms = 7;

        _lease.OnResponse(InstantAtSeconds(10.1), response);
        Assert.Equal(7UL, _lease.VotingConfigurationNumber);

        _lease.EndSession();
        _lease.BeginSession(InstantAtSeconds(11)); // the witness may have restarted without its saved state
        Assert.Equal(0UL, _lease.VotingConfigurationNumber);
    }

    [Fact]
    public void Changed_settings_apply_to_later_requests_and_leave_the_current_grant_valid()
    {
        StartSession(at: 10);
        _lease.OnResponse(InstantAtSeconds(10.1), CreateResponse(1, 4, WitnessVerdict.Granted));

        _lease.UpdateSettings(
            Hello with { Digest = "other", Lease = TimeSpan.FromSeconds(LeaseSeconds / 2) },
            new Dictionary<ushort, ulong> { [1] = 2, [2] = 1 });

        Assert.Equal(TimeSpan.FromSeconds(5), _lease.GetRemainingTime(InstantAtSeconds(11)));
        Assert.Null(_lease.TakeDueReport(InstantAtSeconds(11))); // no report is sent on the session that has ended
        _lease.BeginSession(InstantAtSeconds(11));
        Assert.Equal(3UL, _lease.TakeDueReport(InstantAtSeconds(11))?.TotalVotes);
        _lease.OnResponse(InstantAtSeconds(11.1), CreateResponse(1, 4, WitnessVerdict.Granted));
        Assert.Equal(TimeSpan.FromSeconds(LeaseSeconds / 2), _lease.GetRemainingTime(InstantAtSeconds(11)));
    }

    [Theory]
    [InlineData(10, 2.2, 10)]
    [InlineData(1, 2.2, 5.28)]
    [InlineData(0.5, 0.1, 1)]
    [InlineData(300, 180, 360)]
    public void Lease_equals_the_timeout_but_covers_at_least_two_detection_times(double timeout, double settle, double lease) =>
        Assert.Equal(
            TimeSpan.FromSeconds(lease), WitnessSetup.ComputeLeaseDuration(TimeSpan.FromSeconds(timeout), TimeSpan.FromSeconds(settle)));

    private static WireAnswer CreateResponse(ulong number, ulong ring, WitnessVerdict verdict) => new()
    {
        Number = number,
        Ring = WitnessCodec.ConvertRing(CreateRingId(ring, ring == 4 ? [11, 21] : [11])),
        Verdict = verdict,
        Epoch = 3,
        LeaseMs = (uint)(LeaseSeconds * 1000),
        HoldMs = (uint)((LeaseSeconds + SettleTime.TotalSeconds) * 1200),
        Reason = "because",
        Version = "0.3.0",
    };

    private static ViewObservation CreateObservation(ulong sequence, params int[] members) =>
        new(new View(ViewId.Regular(CreateRingId(sequence, members)), CreateViewMembers(members), null, [], []), false, null);

    private void StartSession(double at)
    {
        _lease.RecordObservation(CreateObservation(4, 11, 21));
        _lease.BeginSession(InstantAtSeconds(at));
        Assert.Equal(1UL, _lease.TakeDueReport(InstantAtSeconds(at))?.Number);
    }
}
