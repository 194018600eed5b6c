using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>What this node has its keeper do about the power of one machine, one order after the other.</summary>
/// <param name="target">The machine, and how long its devices may take.</param>
/// <param name="nextCheck">When its devices are asked next though nobody needs the answer: one that fails has to be known before it is needed.</param>
internal sealed class FenceTargetTracker(FenceTarget target, Instant nextCheck)
{
    /// <summary>Every member hears what a device said, and that may be much.</summary>
    private const int SaidMax = 300;

    /// <summary>Power-on attempts that require every device to confirm. After them, a dead level no longer keeps the node pending.</summary>
    private const int PowerOnAttempts = 5;

    /// <summary>The pause has reached <see cref="PauseMax"/> by this attempt, so counting stops here.</summary>
    private const int AttemptsMax = 10;

    private static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PauseMax = TimeSpan.FromMinutes(1);

    /// <summary>For the way of an answer, after the time that the order has.</summary>
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(2);

    private int _fruitless;
    private Instant? _wrongFrom;   // unless the machine is out of the view by then, or its devices say something else

    public FenceTarget Target => target;

    /// <summary>Under way; null: nothing is.</summary>
    public FenceOrder? Order { get; private set; }

    /// <summary>Names the absence that the order is about; 0: the machine was a member.</summary>
    public ulong Since { get; private set; }

    /// <summary>What is needed of the machine.</summary>
    public FencingNeed Need { get; private set; }

    /// <summary>Names the absence in which that is needed; 0: the machine is a member.</summary>
    public ulong Absence { get; private set; }

    /// <summary>When this node may switch it off for that.</summary>
    public FencingTurn Turn { get; private set; } = FencingTurn.None;

    /// <summary>It has power, as its devices said since something is needed: whoever may switch it off need not ask again.</summary>
    public bool IsOn { get; private set; }

    /// <summary>They have said "off" of a machine that was a member all the while, and not "on" of a member since. They belong to another machine, or are broken: what they say of one that is missing proves nothing.</summary>
    public bool AreWrong { get; private set; }

    /// <summary>Its devices answered last, or were not asked yet. Wrong ones are as good as none.</summary>
    public bool Answers { get; private set; } = true;

    /// <summary>What they said then.</summary>
    public string Said { get; private set; } = "";

    /// <summary>When something has to be done about it, if nothing comes before.</summary>
    public Instant Next { get; private set; } = nextCheck;

    /// <summary>
    /// The next request, unless a power-off is due. A status query cannot show that power is restored, because one level or one supply
    /// that reports "on" satisfies it. Once the power-on attempts are used up, power-on is repeated only while a level reports "off".
    /// </summary>
    public FenceAction NextDeed => Need == FencingNeed.On && _fruitless < PowerOnAttempts ? FenceAction.PowerOn : FenceAction.QueryStatus;

    /// <summary>The devices said so, whoever asked them.</summary>
    /// <param name="answer">Of the machine.</param>
    /// <param name="reason">In their words.</param>
    /// <param name="now">The time.</param>
    /// <param name="leavesWithin">The machine is a member, and would be out of the view after so long if it were off; null: it is none.</param>
    public void Hear(PowerStatus answer, string reason, Instant now, TimeSpan? leavesWithin)
    {
        _wrongFrom = answer == PowerStatus.Off && leavesWithin is { } time ? _wrongFrom ?? now + time : null;
        if (leavesWithin is not null && answer != PowerStatus.Unknown) AreWrong = answer == PowerStatus.Off && (AreWrong || now >= _wrongFrom);
        var said = reason.Length > SaidMax ? reason[..SaidMax] : reason;
        (Answers, Said) = answer == PowerStatus.Unknown || !AreWrong ? (answer != PowerStatus.Unknown, said) : (false, $"{said}, and {(leavesWithin is null ? "said off while that machine was here" : "that machine is here")}");
        AskAgainOfMember();
    }

    /// <summary>It is no member any more: what they said may have been true.</summary>
    public void NoteMissing() => _wrongFrom = null;

    /// <summary>Others have to say something first, and that wakes this node.</summary>
    public void Rest(Instant now)
    {
        if (Next <= now) Next = now + AnswerTime;
    }

    /// <summary>Something else is needed from here on.</summary>
    /// <param name="need">What.</param>
    /// <param name="absence">In which absence of the machine; 0: it is a member.</param>
    /// <param name="at">Not before: other members are asked first.</param>
    /// <param name="turn">When this node may switch it off.</param>
    public void Begin(FencingNeed need, ulong absence, Instant at, FencingTurn turn) => (Need, Absence, Next, Turn, IsOn, _fruitless) = (need, absence, at, turn, false, 0);

    public void Allow(FencingTurn turn) => Turn = turn;

    public void Give(FenceOrder order, ulong since, Instant now) => (Order, Since, Next) = (order, since, now + order.Within + AnswerTime);

    /// <summary>It has no power now, and must not get any: it is switched off as if it had, so that it does not start by itself.</summary>
    public void HoldOff() => IsOn = true;

    /// <summary>The others hear that it is to be switched off. If nothing comes of that it is asked again.</summary>
    public void Decide(Instant now) => (IsOn, Next) = (false, now + AnswerTime);

    /// <summary>An answer was heard, or none came in time. It is looked at again after a pause, which grows while something is needed.</summary>
    /// <param name="answer">Of the machine.</param>
    /// <param name="now">The time.</param>
    /// <param name="nextCheck">Where nothing is needed.</param>
    public void Take(PowerStatus answer, Instant now, TimeSpan nextCheck)
    {
        IsOn = Order?.Action == FenceAction.QueryStatus && answer == PowerStatus.On && !AreWrong;
        Order = null;
        if (Need == FencingNeed.Nothing)
        {
            Next = now + nextCheck;
            AskAgainOfMember();
            return;
        }

        var pause = FirstPause * Math.Pow(2, _fruitless);
        _fruitless = Math.Min(_fruitless + 1, AttemptsMax);
        Next = now + (pause < PauseMax ? pause : PauseMax);
        if (Turn.Next(now) is var turn && turn > now && turn < Next) Next = turn;
    }

    /// <summary>One that says "off" of a member may have lost its power just now, or its devices are wrong: the next answer tells.</summary>
    private void AskAgainOfMember()
    {
        if (Order is null && !AreWrong && _wrongFrom < Next) Next = _wrongFrom.Value;
    }
}
