using Membership.Failover.Fencing;
using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Tracks the orders that this node sends to the fence devices of one other node, one at a time.</summary>
/// <param name="target">The node, and the time that its devices may take.</param>
/// <param name="firstCheck">When the devices are first checked, so that a failure is known before they are needed.</param>
/// <param name="areDevicesWrong">The previous daemon's <see cref="AreDevicesWrong"/>.</param>
internal sealed class FenceTargetTracker(FenceTarget target, Instant firstCheck, bool areDevicesWrong = false)
{
    /// <summary>A device's message is sent to every member, so its length is limited.</summary>
    private const int MessageLengthMax = 300;

    /// <summary>Power-on attempts that every device must confirm. After them, a dead level does not keep the node pending.</summary>
    private const int PowerOnAttempts = 5;

    /// <summary>The pause has reached <see cref="PauseMax"/> by this attempt, so counting stops here.</summary>
    private const int AttemptsMax = 10;

    private static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PauseMax = TimeSpan.FromMinutes(1);

    /// <summary>The time allowed for a result to arrive, beyond the order's own time limit.</summary>
    private static readonly TimeSpan ResponseMargin = TimeSpan.FromSeconds(2);

    private int _attempts;
    private Instant? _wrongFrom;   // when "off" proves the devices wrong, unless the node leaves the view or the answer changes first

    public FenceTarget Target => target;

    /// <summary>The order in flight, if any.</summary>
    public KeeperCommand.FenceOrder? Order { get; private set; }

    /// <summary>The absence during which the last order was sent; 0 if the node was a member.</summary>
    public ulong OrderAbsenceId { get; private set; }

    public FencingNeed Need { get; private set; }

    /// <summary>The absence to which <see cref="Need"/> applies; 0 if the node is a member.</summary>
    public ulong AbsenceId { get; private set; }

    /// <summary>When this node may power the target off for that need.</summary>
    public FencingTurn Turn { get; private set; } = FencingTurn.None;

    /// <summary>The devices have reported "on" since the need arose, so a power-off needs no further query.</summary>
    public bool IsOn { get; private set; }

    /// <summary>
    /// The devices reported "off" for a node that stayed a member, and have not reported "on" for it as a member since. They are broken or
    /// belong to another host, so their answers about an absent node prove nothing.
    /// </summary>
    public bool AreDevicesWrong { get; private set; } = areDevicesWrong;

    /// <summary>The devices answered the last request, or have not been asked yet. Wrong devices count as not responding.</summary>
    public bool DevicesRespond { get; private set; } = true;

    /// <summary>The devices' last message.</summary>
    public string Message { get; private set; } = "";

    /// <summary>When the next step is due.</summary>
    public Instant Next { get; private set; } = firstCheck;

    /// <summary>
    /// The next request, unless a power-off is due. A status query cannot show that power is restored, because one level or one supply
    /// that reports "on" satisfies it. Once the power-on attempts are used up, power-on is repeated only while a level reports "off".
    /// </summary>
    public FenceAction NextAction => Need == FencingNeed.On && _attempts < PowerOnAttempts ? FenceAction.PowerOn : FenceAction.QueryStatus;

    /// <summary>Records an answer from the devices, whoever asked for it.</summary>
    /// <param name="answer">The power status.</param>
    /// <param name="reason">The devices' message.</param>
    /// <param name="now">The current time.</param>
    /// <param name="leavesWithin">The time within which the node would leave the view if it were off; null if it is no member.</param>
    public void RecordAnswer(PowerStatus answer, string reason, Instant now, TimeSpan? leavesWithin)
    {
        _wrongFrom = answer == PowerStatus.Off && leavesWithin is { } time ? _wrongFrom ?? now + time : null;
        var hasAnswered = answer != PowerStatus.Unknown;
        if (leavesWithin is not null && hasAnswered) AreDevicesWrong = answer == PowerStatus.Off && (AreDevicesWrong || now >= _wrongFrom);
        DevicesRespond = hasAnswered && !AreDevicesWrong;
        Message = reason.Length > MessageLengthMax ? reason[..MessageLengthMax] : reason;
        if (hasAnswered && AreDevicesWrong)
            Message += leavesWithin is null ? ", and said off while that machine was here" : ", and that machine is here";
        ScheduleRecheck();
    }

    /// <summary>Records that the node is not a member, so an earlier "off" may have been true.</summary>
    public void OnAbsent() => _wrongFrom = null;

    /// <summary>Moves an expired deadline forward while the next step depends on another event.</summary>
    public void Postpone(Instant now)
    {
        if (Next <= now) Next = now + ResponseMargin;
    }

    /// <summary>Makes a routine check that has failed due again, because the keeper was missing and may have been the cause.</summary>
    public void RepeatFailedCheck(Instant now)
    {
        if (Order is null && Need == FencingNeed.Nothing && !DevicesRespond) Next = now;
    }

    /// <summary>Starts working on a new need.</summary>
    /// <param name="need">The fencing that the table needs.</param>
    /// <param name="absence">The absence to which it applies; 0 if the node is a member.</param>
    /// <param name="at">The time of the first step, which lets other members act first.</param>
    /// <param name="turn">When this node may power the target off.</param>
    public void Begin(FencingNeed need, ulong absence, Instant at, FencingTurn turn) =>
        (Need, AbsenceId, Next, Turn, IsOn, _attempts) = (need, absence, at, turn, false, 0);

    /// <summary>Replaces the turn. The next step is due when it begins, even if the pause between queries has grown longer.</summary>
    public void ChangeTurn(FencingTurn turn, Instant now)
    {
        Turn = turn;
        WakeForTurn(now);
    }

    public void OnOrderSent(KeeperCommand.FenceOrder order, ulong absenceId, Instant now) =>
        (Order, OrderAbsenceId, Next) = (order, absenceId, now + order.Within + ResponseMargin);

    /// <summary>Treats a node that must stay off as if it were on, so that it is powered off and cannot boot by itself.</summary>
    public void RequirePowerOff() => IsOn = true;

    /// <summary>Records that a power-off was submitted for ordering. If nothing comes of it, the status is queried again.</summary>
    public void OnPowerOffProposed(Instant now) => (IsOn, Next) = (false, now + ResponseMargin);

    /// <summary>Ends the order in flight and schedules the next one, after a pause that grows while the need lasts.</summary>
    /// <param name="answer">The power status; unknown if no answer came in time.</param>
    /// <param name="now">The current time.</param>
    /// <param name="checkInterval">The pause if nothing is needed.</param>
    public void CompleteOrder(PowerStatus answer, Instant now, TimeSpan checkInterval)
    {
        IsOn = Order?.Action == FenceAction.QueryStatus && answer == PowerStatus.On && !AreDevicesWrong;
        Order = null;
        if (Need == FencingNeed.Nothing)
        {
            Next = now + checkInterval;
            ScheduleRecheck();
            return;
        }

        var pause = FirstPause * Math.Pow(2, _attempts);
        _attempts = Math.Min(_attempts + 1, AttemptsMax);
        Next = now + (pause < PauseMax ? pause : PauseMax);
        WakeForTurn(now);
    }

    private void WakeForTurn(Instant now)
    {
        if (Turn.Next(now) is var turn && turn > now && turn < Next) Next = turn;
    }

    /// <summary>A member reported as "off" has either just lost power or has wrong devices. The next answer shows which.</summary>
    private void ScheduleRecheck()
    {
        if (Order is null && !AreDevicesWrong && _wrongFrom < Next) Next = _wrongFrom.Value;
    }
}
