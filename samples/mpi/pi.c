// Integrates 4 / (1 + x^2) from 0 to 1. Each rank sums every size-th interval.
#include <mpi.h>
#include <stdio.h>

int main(int argc, char **argv) {
    const int intervals = 1000000;
    int rank, size;
    double part = 0, pi;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    for (int i = rank; i < intervals; i += size) {
        double x = (i + 0.5) / intervals;
        part += 4 / (1 + x * x) / intervals;
    }

    MPI_Reduce(&part, &pi, 1, MPI_DOUBLE, MPI_SUM, 0, MPI_COMM_WORLD);
    if (rank == 0) printf("%d ranks computed %.8f\n", size, pi);
    MPI_Finalize();
    return 0;
}
