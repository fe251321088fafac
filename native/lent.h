/* Marks a function of the OpenSSL that Node carries and lends to addons. */
#ifndef CATENARY_LENT_H
#define CATENARY_LENT_H

#if defined(_WIN32)
/* Windows has no weak imports: without these functions, the addon doesn't load. */
#define LENT
#elif defined(__APPLE__)
#define LENT __attribute__((weak_import))
#else
#define LENT __attribute__((weak))
#endif

#endif
