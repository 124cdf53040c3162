using ControlPlane.Scheduler.Columns;

namespace ControlPlane.Scheduler.Queues;

/// <summary>
/// Computes each queue's fair share: what it would get if pods were divisible and all were rescheduled.
/// </summary>
/// <remarks>
/// <para>Uses progressive filling. All queues grow together at rates set by the tree and its weights, and stop at their
/// demand, a limit, or an exhausted resource. Guarantees are filled first, from the leaves up, then each tier in
/// order.</para>
/// <para>The result depends only on settings, demand and cluster size, never on what is running. Preemption therefore
/// does not change entitlements, and so it terminates.</para>
/// </remarks>
public sealed class Entitlement
{
    // The tolerance for comparing shares, which range from 0 to 1.
    private const double Epsilon = 1e-12;

    private readonly List<Claim> _claims = [];
    private readonly List<Claim> _leaves = [];
    private readonly List<Bound> _bounds = [];
    private readonly int[] _resources;
    private readonly double[] _totals;

    private Entitlement(
        NodeTable table, QueueNode root, IReadOnlyDictionary<QueueNode, Dictionary<int, Int128>> demands)
    {
        _resources = [.. demands.Values.SelectMany(demand => demand.Keys).Distinct().Order()
            .Where(resource => !table.IsHostPort(resource) && table.TotalOf(resource) > 0)];
        _totals = [.. _resources.Select(resource => (double)table.TotalOf(resource))];
        var top = Add(root, demands);
        _bounds.Add(new(_leaves, [.. _resources.Select(_ => 1.0)]));
        foreach (var claim in _claims)
        {
            if (claim.Queue.Settings.Limit.IsEmpty) continue;
            _bounds.Add(new([.. LeavesBelow(claim)], PartsOf(claim.Queue.Settings.Limit)));
        }

        // Children precede their parents.
        foreach (var claim in _claims)
        {
            if (!claim.Queue.Settings.Guarantee.IsEmpty) Guarantee(claim);
        }

        foreach (var tier in Enum.GetValues<QueueTier>()) Grow(top, leaf => leaf.Queue.Tier == tier, _bounds);
    }

    /// <param name="demands">
    /// For each queue, the total requests of its running and pending pods by resource. Queues without pods may be
    /// omitted.
    /// </param>
    /// <returns>
    /// For each queue with demand, the granted fraction of that demand and its dominant share, both from 0 to 1.
    /// </returns>
    public static Dictionary<QueueNode, (double Part, double Share)> Of(
        QueueTree tree, IReadOnlyDictionary<QueueNode, Dictionary<int, Int128>> demands) =>
        new Entitlement(tree.Table, tree.Root, demands)._leaves
            .Where(leaf => leaf.Demand.Length > 0)
            .ToDictionary(leaf => leaf.Queue, leaf => (leaf.Part, leaf.Part * leaf.Demand.Max()));

    private Claim Add(QueueNode queue, IReadOnlyDictionary<QueueNode, Dictionary<int, Int128>> demands)
    {
        var claim = new Claim(queue, _resources.Length);
        foreach (var child in queue.Children) claim.Children.Add(Add(child, demands));
        if (queue.Children.Count == 0)
        {
            _leaves.Add(claim);
            if (demands.TryGetValue(queue, out var demand))
            {
                double[] parts = [.. _resources.Select((resource, i) =>
                    (double)demand.GetValueOrDefault(resource) / _totals[i])];
                if (parts.Any(part => part > 0)) claim.Demand = parts;
            }
        }

        _claims.Add(claim);
        return claim;
    }

    private static IEnumerable<Claim> LeavesBelow(Claim claim) =>
        claim.Children.Count == 0 ? [claim] : claim.Children.SelectMany(LeavesBelow);

    private double[] PartsOf(IReadOnlyCollection<ResourceAmount> amounts)
    {
        var parts = new double[_resources.Length];
        Array.Fill(parts, double.PositiveInfinity);
        foreach (var (resource, amount) in amounts)
        {
            if (Array.IndexOf(_resources, resource) is var index and >= 0) parts[index] = amount / _totals[index];
        }

        return parts;
    }

    private void Guarantee(Claim claim)
    {
        var floor = PartsOf(claim.Queue.Settings.Guarantee);
        Grow(claim, HasUse, [.. _bounds, new([.. LeavesBelow(claim)], floor)]);
        // From here on, the queue's level reflects its granted usage.
        var use = new double[_resources.Length];
        foreach (var leaf in LeavesBelow(claim)) leaf.AddUse(use, leaf.Part);
        claim.Level = use.Append(0).Max() / claim.Queue.Settings.Weight;

        // A guarantee applies only to queues that request a guaranteed resource.
        bool HasUse(Claim leaf) => leaf.Demand.Where((part, i) => part > 0 && double.IsFinite(floor[i])).Any();
    }

    /// <summary>Grows the leaves of a subtree until none can grow.</summary>
    private void Grow(Claim top, Func<Claim, bool> mayGrow, IReadOnlyList<Bound> bounds)
    {
        // Each step stops a leaf, exhausts a resource, or raises a queue to its siblings' level.
        var stepsMax = 4 * (_claims.Count + (bounds.Count * (_resources.Length + 1)));
        for (var step = 0; step < stepsMax; step++)
        {
            foreach (var leaf in _leaves)
            {
                leaf.IsStopped = leaf.Part >= 1 - Epsilon || leaf.Demand.Length == 0 || !mayGrow(leaf);
            }

            foreach (var bound in bounds) bound.Stop();
            if (!top.ComputeDirection()) return;
            foreach (var leaf in _leaves) leaf.Speed = 0;
            top.PropagateSpeed(1);
            var time = top.TimeToNextLevel();
            foreach (var leaf in _leaves)
            {
                if (leaf.Speed > 0) time = Math.Min(time, (1 - leaf.Part) / leaf.Speed);
            }

            foreach (var bound in bounds) time = Math.Min(time, bound.TimeToFill());
            top.Advance(Math.Max(time, 0));
        }
    }

    /// <summary>A cap on the combined share of each resource for a set of leaves.</summary>
    private sealed class Bound(IReadOnlyList<Claim> leaves, double[] parts)
    {
        public void Stop()
        {
            var use = Sum(leaf => leaf.Part);
            for (var i = 0; i < parts.Length; i++)
            {
                if (use[i] < parts[i] - Epsilon) continue;
                foreach (var leaf in leaves)
                {
                    if (leaf.Demand.Length > 0 && leaf.Demand[i] > 0) leaf.IsStopped = true;
                }
            }
        }

        public double TimeToFill()
        {
            var use = Sum(leaf => leaf.Part);
            var growth = Sum(leaf => leaf.Speed);
            var time = double.PositiveInfinity;
            for (var i = 0; i < parts.Length; i++)
            {
                if (growth[i] > 0) time = Math.Min(time, (parts[i] - use[i]) / growth[i]);
            }

            return time;
        }

        private double[] Sum(Func<Claim, double> partOf)
        {
            var sum = new double[parts.Length];
            foreach (var leaf in leaves) leaf.AddUse(sum, partOf(leaf));
            return sum;
        }
    }

    /// <summary>A queue's state during progressive filling.</summary>
    private sealed class Claim(QueueNode queue, int resourceCount)
    {
        // The usage per unit of its dominant share, and the growth rate of that share.
        private readonly double[] _direction = new double[resourceCount];
        private double _scale;

        public QueueNode Queue => queue;

        public List<Claim> Children { get; } = [];

        /// <summary>For leaves, the total demand as a fraction of each resource. Empty if there is none.</summary>
        public double[] Demand { get; set; } = [];

        /// <summary>For leaves, the fraction of the demand granted so far.</summary>
        public double Part { get; private set; }

        /// <summary>For leaves, the growth rate of <see cref="Part"/>.</summary>
        public double Speed { get; set; }

        /// <summary>Dominant share ÷ weight.</summary>
        public double Level { get; set; }

        public bool IsStopped { get; set; }

        public void AddUse(double[] sum, double part)
        {
            for (var i = 0; i < Demand.Length; i++) sum[i] += Demand[i] * part;
        }

        /// <summary>Computes the direction of growth, from the leaves up.</summary>
        /// <returns>False if nothing in the subtree can grow.</returns>
        public bool ComputeDirection()
        {
            Array.Clear(_direction);
            if (Children.Count == 0)
            {
                if (IsStopped) return false;
                Demand.CopyTo(_direction, 0);
            }
            else
            {
                IsStopped = true;
                foreach (var child in Children) IsStopped &= !child.ComputeDirection();
                if (IsStopped) return false;
                foreach (var child in Growing())
                {
                    var weight = child.Queue.Settings.Weight;
                    for (var i = 0; i < resourceCount; i++) _direction[i] += weight * child._direction[i];
                }
            }

            var dominant = _direction.Max();
            for (var i = 0; i < resourceCount; i++) _direction[i] /= dominant;
            _scale = 1 / dominant;
            return true;
        }

        /// <summary>Propagates the growth rate down to the leaves.</summary>
        /// <param name="speed">The growth rate of this queue's dominant share.</param>
        public void PropagateSpeed(double speed)
        {
            _scale *= speed;
            if (Children.Count == 0) Speed = _scale;
            foreach (var child in Growing()) child.PropagateSpeed(_scale * child.Queue.Settings.Weight);
        }

        /// <summary>
        /// Returns the time until a queue in the subtree reaches its next sibling's level, when that sibling starts
        /// growing.
        /// </summary>
        public double TimeToNextLevel()
        {
            var time = double.PositiveInfinity;
            var growing = Growing();
            if (growing.Count == 0) return time;
            var least = growing.Min(child => child.Level);
            foreach (var child in Children)
            {
                if (child.IsStopped || child.Level <= least + Epsilon) continue;
                time = Math.Min(time, (child.Level - least) / _scale);
            }

            foreach (var child in growing) time = Math.Min(time, child.TimeToNextLevel());
            return time;
        }

        public void Advance(double time)
        {
            Part = Math.Min(1, Part + (Speed * time));
            foreach (var child in Growing())
            {
                child.Advance(time);
                child.Level += _scale * time;
            }
        }

        // Returns the children at the lowest level among those that can grow.
        private List<Claim> Growing()
        {
            var able = Children.FindAll(child => !child.IsStopped);
            if (able.Count == 0) return able;
            var least = able.Min(child => child.Level);
            return able.FindAll(child => child.Level <= least + Epsilon);
        }
    }
}
