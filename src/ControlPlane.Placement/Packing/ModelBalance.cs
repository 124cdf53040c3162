namespace ControlPlane.Placement.Packing;

/// <summary>
/// Preserves the GPU models that some pods require, by steering flexible pods to the least loaded models.
/// </summary>
internal sealed class ModelBalance
{
    /// <summary>Any further models share the last index.</summary>
    public const int ModelsMax = 32;

    private const int ArrivalsBetween = 50;
    private const int RoundsMax = 200;

    // The safety margin for model-constrained pods above their mean demand, in standard deviations.
    private const int Deviations = 4;

    // Loads within this distance count as equal.
    private const double Band = 0.05;

    // The requested GPUs, keyed by the set of models that the pods can use.
    private readonly Dictionary<uint, double> _requested = [];
    private readonly Dictionary<uint, double[]> _spread = [];
    private readonly double[] _free = new double[ModelsMax];
    private readonly double[] _load = new double[ModelsMax];
    private int _arrivalCount;

    /// <summary>The total number of GPUs requested.</summary>
    public double RequestedCount { get; private set; }

    /// <returns>Whether <see cref="Rebalance"/> is due.</returns>
    public bool RecordArrival(PodShape pod)
    {
        var gpus = pod.GpuMilli / 1000.0;
        RequestedCount += gpus;
        _requested[pod.Models] = _requested.GetValueOrDefault(pod.Models) + gpus;
        if (_requested.Count == 1 || ++_arrivalCount < ArrivalsBetween) return false;
        _arrivalCount = 0;
        return true;
    }

    /// <summary>Halves the recorded demand, to decay old arrivals.</summary>
    public void Halve()
    {
        RequestedCount /= 2;
        foreach (var set in _requested.Keys.ToList()) _requested[set] /= 2;
    }

    /// <summary>Returns a bit mask of the models that a pod should avoid if it fits elsewhere.</summary>
    public uint AvoidedBy(PodShape pod)
    {
        if (_requested.Count < 2 || pod.GpuMilli == 0) return 0;
        var least = double.PositiveInfinity;
        for (var model = 0; model < ModelsMax; model++)
        {
            if ((pod.Models >> model & 1) != 0 && _free[model] > 0) least = Math.Min(least, _load[model]);
        }

        var avoided = 0U;
        for (var model = 0; model < ModelsMax; model++)
        {
            if (_load[model] > least + Band) avoided |= 1U << model;
        }

        return avoided;
    }

    /// <summary>
    /// Scales the demand to fill the cluster and distributes it over the allowed models, minimizing the highest load.
    /// </summary>
    /// <param name="free">The value of each model's idle capacity, in GPUs.</param>
    /// <param name="all">The set of all models. Pods that can use all of them are unconstrained.</param>
    public void Rebalance(ReadOnlySpan<double> free, uint all)
    {
        free.CopyTo(_free);
        var capacity = _free.Sum();
        if (capacity < 1) return;
        Array.Clear(_load);
        foreach (var (set, volume) in _requested) Distribute(
            set, volume / RequestedCount * capacity, isBound: set != all);
        for (var round = 0; round < RoundsMax; round++)
        {
            var hasMoved = false;
            foreach (var (set, part) in _spread) hasMoved |= Equalize(set, part);
            if (!hasMoved) return;
        }
    }

    private void Distribute(uint set, double need, bool isBound)
    {
        if (!_spread.TryGetValue(set, out var part))
        {
            _spread[set] = part = new double[ModelsMax];
            for (var model = 0; model < ModelsMax; model++) part[model] = set >> model & 1;
        }

        if (isBound) need += Deviations * Math.Sqrt(need);
        var sum = part.Sum();
        if (sum <= 0) return;
        for (var model = 0; model < ModelsMax; model++)
        {
            part[model] *= need / sum;
            _load[model] += part[model] / CapacityOf(model);
        }
    }

    // Moves demand of one model set from its most loaded model to its least loaded.
    private bool Equalize(uint set, double[] part)
    {
        var high = -1;
        var low = -1;
        for (var model = 0; model < ModelsMax; model++)
        {
            if (part[model] > 0 && (high < 0 || _load[model] > _load[high])) high = model;
            if ((set >> model & 1) != 0 && _free[model] > 0 && (low < 0 || _load[model] < _load[low])) low = model;
        }

        if (high < 0 || low < 0 || _load[high] - _load[low] < 0.002) return false;
        var moved = Math.Min(
            part[high], (_load[high] - _load[low]) / ((1 / CapacityOf(high)) + (1 / CapacityOf(low))));
        part[high] -= moved;
        part[low] += moved;
        _load[high] -= moved / CapacityOf(high);
        _load[low] += moved / CapacityOf(low);
        return true;
    }

    private double CapacityOf(int model) => Math.Max(_free[model], 0.5);
}
